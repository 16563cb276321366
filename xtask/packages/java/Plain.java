import io.github.lamportseq.IdClient;

/** Prints one ID from the server whose URL is the argument. */
final class Plain {
    public static void main(String[] arguments) {
        try (IdClient ids = IdClient.create(arguments[0])) {
            System.out.println(ids.sequence("orders").nextId());
        }
    }
}
