"""Cost against size, from import to adding a member."""
