# chaos_excuses.py - the circumstances that excuse a violation of a rule in chaos_rules.py.
#
# An excuse must follow from the injected faults or the witness. What a node says may narrow it, but never grants it.
import enum


class Excuse(enum.Enum):
    DUPLICATE_FAULT = "duplicate: a fault met the first run"
    MISSED_UNSETTLED = "run missed: a fault began or ended near its due time"
    MISSED_DISABLED = "run missed: its nodes were disabled"
    MISSED_NO_MAJORITY = "at-most-once run missed: a majority of voters may not have been connected"
    MISSED_BUSY = "run missed: the job's previous run was alive"
    REQUEST_FAULT = "at-most-once request not run: a fault met it"
    DEPENDENT_FAULT = "at-most-once dependent not run: a fault met its upstream run"
    RETRY_FAULT = "at-most-once attempt not retried: a fault met it"
    OVERTAKEN_FAULT = "run started after one with a higher fence: a fault delayed it"
    UNLISTED_RESTORED = "duplicate not listed: its node's disk was restored"
    HISTORY_RESTORED = "run recorded as not started: its node's disk was restored"
    COPIES_STALL = "service without exactly one copy: this machine stalled"
    MISPLACED_UNSETTLED = "run on an unselected node: a fault began or ended near its due time"
    MISPLACED_SECOND_FAULT = "run on an unselected node: a second fault may have kept the change from it"
    MINORITY_MISSED_UNSETTLED = "run missed in a minority: its nodes were disabled, or had yet to notice a change"
    MINORITY_VOTED_UNSETTLED = "at-most-once run in a minority: its nodes were disabled, or had yet to notice a change"
    MEMORY_SHORT_RUN = "memory grew: the run was too short to fill the caches"
    TRANSFER_DISABLED = "file not delivered: the next fault disabled the node"
    UPGRADE_FAULT = "faulty upgrade did not fail on exactly one node: a fault met it"
