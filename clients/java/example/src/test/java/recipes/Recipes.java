package recipes;

import org.springframework.boot.autoconfigure.SpringBootApplication;

/**
 * An application with the classes that users copied from the manual of version 0.1.3. They must
 * keep working unchanged, also beside the starter.
 */
@SpringBootApplication
class Recipes {}
