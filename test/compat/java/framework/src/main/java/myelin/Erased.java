package myelin;

public record Erased(Tag tag, String aggregate, String[] fields, long[] positions) {
    public record Tag(String key, String value) {}
}
