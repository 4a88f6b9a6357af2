package myelin;

public record Shredded(String subject) {}
