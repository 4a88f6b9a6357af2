package myelin.shop;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.util.Arrays;
import java.util.concurrent.Executors;

/** Answers the calls of {@code test/support/application-process.ts}. */
interface Calls {
    Object answer(String verb, String[] arguments) throws Exception;

    /** Answers calls concurrently, until standard input ends. */
    static void serve(Calls calls) throws IOException {
        var threads = Executors.newCachedThreadPool();
        var input = new BufferedReader(new InputStreamReader(System.in));
        System.out.println("ready");
        input.lines().map(line -> line.split(" ")).forEach(words -> threads.execute(() -> {
            try {
                System.out.println(words[0] + " ok " + calls.answer(words[1], Arrays.copyOfRange(words, 2, words.length)));
            } catch (Throwable error) {
                error.printStackTrace();
                System.out.println(words[0] + " failed " + error.toString().replace('\n', ' '));
            }
        }));
        System.exit(0);
    }
}
