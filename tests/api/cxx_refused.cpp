// SPDX-License-Identifier: MIT
// This must not compile if RESULT is a truth value or a number, because the work would count as done.
#include <holdfast.hpp>

int main()
{
    return holdfast::once(holdfast::client("memory:"), "job").run([](const holdfast::grant &) { return RESULT; }).ran;
}
