// SPDX-License-Identifier: MIT
import holdfast.Grant;
import holdfast.HoldfastException;
import holdfast.Option;
import holdfast.Store;
import java.time.Duration;

class Order {
    public static void main(String[] arguments) throws InterruptedException {
        try (Store store = Store.open()) {
            try (Grant grant = store.lock("order:1001", Option.waitAtMost(Duration.ofSeconds(3)))) {
                System.out.println("one at a time, with the fence " + grant.fence());
            } catch (HoldfastException.Busy e) {
                System.out.println("try later: " + e.getMessage());
            }
        }
    }
}
