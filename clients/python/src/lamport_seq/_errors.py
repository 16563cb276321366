"""The errors of a call. A call that fails returns no ID, and can at most leave a gap."""


class IdError(Exception):
    """The base class of the client's errors.

    It is raised directly if the store refuses a server's request, for example for lack of a grant.
    """


class Unavailable(IdError):
    """No server gave a valid response in time. This is the only error that is worth a retry."""


class UntrustedCertificate(Unavailable):
    """No server has a certificate that the client trusts. Retries fail until that is corrected."""


class Stopped(IdError):
    """The server refuses the sequence until an operator acts, for example after a rollback."""


class Exhausted(IdError):
    """The sequence has fewer IDs left than were requested."""


class NotFound(IdError):
    """The sequence does not exist, or the server does not serve it."""


class InvalidRequest(IdError):
    """The count or the key is invalid, or the sequence cannot be created as requested."""


class Unauthorized(IdError):
    """The password is missing or wrong."""
