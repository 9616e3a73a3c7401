// SPDX-License-Identifier: MIT
import java.time.Instant;
import java.time.ZoneId;
import java.time.ZonedDateTime;
import java.util.Scanner;
import java.util.StringJoiner;
import org.springframework.scheduling.support.CronExpression;

/** Answers each line "ZONE AFTER UNTIL COUNT EXPRESSION" with the first times in that span, or with "refused". */
class SpringTimes {
    public static void main(String[] args) {
        for (Scanner input = new Scanner(System.in); input.hasNextLine(); ) {
            String[] words = input.nextLine().split(" ", 5);
            ZonedDateTime after = Instant.ofEpochSecond(Long.parseLong(words[1])).atZone(ZoneId.of(words[0]));
            System.out.println(times(words[4], after, Long.parseLong(words[2]), Integer.parseInt(words[3])));
        }
    }

    private static String times(String text, ZonedDateTime at, long until, int count) {
        if (!CronExpression.isValidExpression(text)) return "refused";
        CronExpression cron = CronExpression.parse(text);
        StringJoiner times = new StringJoiner(" ");
        for (int i = 0; i < count; i++) {
            ZonedDateTime next = cron.next(at);
            // Where the clock goes back by half an hour, Spring may go in circles. It then goes on after the change.
            if (next != null && !next.isAfter(at)) next = cron.next(at.plusHours(2));
            if (next == null || next.toEpochSecond() > until) break;
            at = next;
            times.add(Long.toString(at.toEpochSecond()));
        }
        return times.toString();
    }
}
