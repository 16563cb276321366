import io.github.lamportseq.IdClient;
import io.github.lamportseq.IdException;
import io.github.lamportseq.Sequence;

/** The caller of events.py that uses the Java client. Its arguments are a sequence and two URLs. */
public final class Caller {
    private Caller() {}

    /** Answers each line of the standard input with an ID, or with an error. */
    static void main(String[] arguments) {
        IdClient client = IdClient.builder(arguments[1], arguments[2]).build();
        Sequence sequence = client.sequence(arguments[0]);

        while (IO.readln() != null) {
            try {
                IO.println(sequence.nextId());
            } catch (IdException failure) {
                IO.println(failure.getMessage().replace('\n', ' '));
            }
        }
    }
}
