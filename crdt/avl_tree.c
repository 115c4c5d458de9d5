#include "crdt/avl_tree.h"

enum {
    TREE_HEIGHT_MAX = 64, // an AVL tree is at most 1.44 log2(n) high, so no tree reaches this limit
};

// The links from the root down to a position in the tree.
struct path {
    struct tree_node **links[TREE_HEIGHT_MAX];
    size_t count;
};

void tree_init(struct tree *tree, tree_compare *compare)
{
    *tree = (struct tree){.compare = compare};
}

void *tree_find(const struct tree *tree, const void *key)
{
    struct tree_node *node = tree->root;
    while (node) {
        int order = tree->compare(node, key);
        if (!order)
            return node;
        node = order < 0 ? node->right : node->left;
    }
    return NULL;
}

void *tree_find_first(const struct tree *tree)
{
    struct tree_node *node = tree->root;
    while (node && node->left)
        node = node->left;
    return node;
}

void *tree_find_after(const struct tree *tree, const void *key)
{
    struct tree_node *best = NULL, *node = tree->root;
    while (node) {
        if (tree->compare(node, key) > 0) {
            best = node;
            node = node->left;
        } else {
            node = node->right;
        }
    }
    return best;
}

static int height_of(const struct tree_node *node)
{
    return node ? node->height : 0;
}

static void update_height(struct tree_node *node)
{
    node->height = 1 + MAX_OF(height_of(node->left), height_of(node->right));
}

static struct tree_node *rotate_right(struct tree_node *node)
{
    struct tree_node *top = node->left;
    node->left = top->right;
    top->right = node;
    update_height(node);
    update_height(top);
    return top;
}

static struct tree_node *rotate_left(struct tree_node *node)
{
    struct tree_node *top = node->right;
    node->right = top->left;
    top->left = node;
    update_height(node);
    update_height(top);
    return top;
}

static struct tree_node *rebalance(struct tree_node *node)
{
    int lean = height_of(node->left) - height_of(node->right);
    if (lean > 1) {
        if (height_of(node->left->left) < height_of(node->left->right))
            node->left = rotate_left(node->left);
        return rotate_right(node);
    }
    if (lean < -1) {
        if (height_of(node->right->right) < height_of(node->right->left))
            node->right = rotate_right(node->right);
        return rotate_left(node);
    }
    update_height(node);
    return node;
}

// Rebalances the nodes along `path`, bottom up. Stops at the first subtree whose height is unchanged, to
// avoid needless cache misses.
static void balance_path(struct path *path)
{
    for (size_t at = path->count - 1; at-- > 0;) {
        struct tree_node **link = path->links[at];
        int height = (*link)->height;
        *link = rebalance(*link);
        if ((*link)->height == height)
            return;
    }
}

static void path_add(struct path *path, struct tree_node **link)
{
    assert(path->count < TREE_HEIGHT_MAX);
    path->links[path->count++] = link;
}

// Records the path to the node with `key`, or to the empty link where it would be inserted.
static void path_to(struct tree *tree, const void *key, struct path *path)
{
    struct tree_node **link = &tree->root;
    path->count = 0;
    path_add(path, link);
    while (*link) {
        int order = tree->compare(*link, key);
        if (!order)
            return;
        link = order < 0 ? &(*link)->right : &(*link)->left;
        path_add(path, link);
    }
}

void tree_add(struct tree *tree, struct tree_node *node, const void *key)
{
    struct path path;
    path_to(tree, key, &path);
    struct tree_node **link = path.links[path.count - 1];
    assert(!*link);
    *node = (struct tree_node){.height = 1};
    *link = node;
    tree->count++;
    balance_path(&path);
}

void *tree_remove(struct tree *tree, const void *key)
{
    struct path path;
    path_to(tree, key, &path);
    struct tree_node **link = path.links[path.count - 1], *removed = *link;
    if (!removed)
        return NULL;
    if (removed->left && removed->right) { // replace the node with its in-order successor
        size_t place = path.count;
        struct tree_node **next = &removed->right;
        path_add(&path, next);
        while ((*next)->left) {
            next = &(*next)->left;
            path_add(&path, next);
        }
        struct tree_node *successor = *next;
        *next = successor->right;
        successor->left = removed->left;
        successor->right = removed->right;
        successor->height = removed->height;
        *link = successor;
        // Repair the recorded path, because this link still points into the removed node.
        path.links[place] = &successor->right;
    } else {
        *link = removed->left ? removed->left : removed->right;
    }
    tree->count--;
    balance_path(&path);
    return removed;
}

void *tree_pop_any(struct tree *tree)
{
    struct tree_node **link = &tree->root;
    while (*link && ((*link)->left || (*link)->right))
        link = (*link)->left ? &(*link)->left : &(*link)->right;
    struct tree_node *leaf = *link;
    *link = NULL;
    tree->count -= leaf ? 1 : 0;
    return leaf;
}
