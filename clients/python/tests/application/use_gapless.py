"""Issues the guide's gapless invoices from competing threads, whose requests often time out."""

import os
import random
import uuid
from concurrent.futures import ThreadPoolExecutor

from cassandra import OperationTimedOut
from cassandra.cluster import ResultSet, Session
from cassandra.query import SimpleStatement
from gapless import issue
from keyspace import new_keyspace

INVOICES = 24


class Impatient:
    """Gives up on a quarter of the requests, which the cluster may then apply at any time."""

    def __init__(self, session: Session) -> None:
        self.session = session
        self.abandoned_writes = 0

    def execute(self, statement: SimpleStatement, values: object) -> ResultSet:
        if random.random() > 0.25:
            return self.session.execute(statement, values)
        try:
            return self.session.execute(statement, values, timeout=0.000_1)
        except OperationTimedOut:
            self.abandoned_writes += "BATCH" in statement.query_string
            raise


with new_keyspace() as session:
    session.execute(os.environ["TABLE"])
    impatient = Impatient(session)

    def write(request: uuid.UUID) -> int:
        number = issue(impatient, "acme", request, 100)
        assert issue(session, "acme", request, 100) == number
        return number

    requests = [uuid.uuid4() for _ in range(INVOICES)]
    with ThreadPoolExecutor(4) as writers:
        numbers = dict(zip(requests, writers.map(write, requests), strict=True))

    assert impatient.abandoned_writes > 0
    assert sorted(numbers.values()) == list(range(1, INVOICES + 1))
    assert dict(session.execute("SELECT request, number FROM invoices").all()) == numbers
    assert issue(session, "globex", uuid.uuid4(), 100) == 1
