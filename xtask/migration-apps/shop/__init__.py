"""Three releases of a Django application."""
