// Prints what Debezium makes of a database's changes, as JSON lines. The arguments are NAME=VALUE.

import com.fasterxml.jackson.databind.ObjectMapper;
import io.debezium.engine.DebeziumEngine;
import io.debezium.engine.format.Json;
import java.util.Properties;

class Record {
    public static void main(String[] arguments) {
        var settings = new Properties();
        for (String argument : arguments) {
            String[] parts = argument.split("=", 2);
            settings.put(parts[0], parts[1]);
        }

        DebeziumEngine.create(Json.class, Json.class, Json.class).using(settings).notifying(event -> {
            var line = new ObjectMapper().createObjectNode().put("key", event.key()).put("value", event.value());
            var headers = line.putObject("headers");
            event.headers().forEach(header -> headers.put(header.getKey(), String.valueOf(header.getValue())));
            System.out.println(line);
        }).build().run();
    }
}
