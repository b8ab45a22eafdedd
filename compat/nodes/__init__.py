"""A seeded comparison of what nodes may do."""
