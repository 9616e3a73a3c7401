// SPDX-License-Identifier: MIT
package holdfast.spring;

/**
 * What precedes the keys of the annotations.
 *
 * @param ofApplication the property {@code holdfast.prefix}
 */
record Prefixes(String ofApplication, TenantPrefix ofTenant) {
    String current() {
        String tenant = ofTenant.current();
        if (tenant != null) return ofApplication + tenant;
        throw new IllegalArgumentException("the TenantPrefix is null; choose the tenant before the annotated call");
    }
}
