"""Strict stand-ins for the providers' servers, written from their API references. All listen on loopback."""
