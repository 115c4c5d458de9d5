// avl_tree.h - an intrusive AVL tree (ordered set).
//
// Nodes have no parent links and take three words. Iteration searches for the next key, so the tree may
// change between steps. Order depends only on the comparator, never on addresses, so all replicas iterate
// alike. The tree owns no memory. Functions return the address of the tree_node, which is that of the
// containing struct if the node is its first member.
// Source: Adelson-Velsky & Landis 1962.
#ifndef CRDT_AVL_TREE_H
#define CRDT_AVL_TREE_H

#include "proto/base/base.h"

struct tree_node {
    struct tree_node *left;
    struct tree_node *right;
    int height;
};

// Returns <0, 0 or >0 if `node` sorts before, equal to or after `key`.
typedef int tree_compare(const struct tree_node *node, const void *key);

struct tree {
    struct tree_node *root;
    size_t count;
    tree_compare *compare;
};

void tree_init(struct tree *tree, tree_compare *compare);

void *tree_find(const struct tree *tree, const void *key);
void *tree_find_first(const struct tree *tree);
// Returns the first node with a key greater than `key`, which need not be in the tree.
void *tree_find_after(const struct tree *tree, const void *key);

// Inserts `node`. Its key must not already be in the tree.
void tree_add(struct tree *tree, struct tree_node *node, const void *key);
// Removes and returns the node with this key, or returns NULL.
void *tree_remove(struct tree *tree, const void *key);
// Removes and returns any leaf without rebalancing, or NULL if the tree is empty. Use only to destroy a tree.
void *tree_pop_any(struct tree *tree);

#endif
