"""The categories of a shop, as in treebeard's tutorial."""
