/* SPDX-License-Identifier: MIT */
/* Prints its pid on Windows, and runs a command line as its child, with the same streams. The child gets no $TZ, which
 * Wine still takes for the system's zone. */
#include <stdio.h>
#include <windows.h>

int main(int argc, char **argv)
{
    STARTUPINFOA        startup = {.cb = sizeof startup};
    PROCESS_INFORMATION child;

    printf("%lu\n", GetCurrentProcessId());
    fflush(stdout);
    SetEnvironmentVariableA("TZ", NULL);
    if (argc != 2 || !CreateProcessA(NULL, argv[1], NULL, NULL, TRUE, 0, NULL, NULL, &startup, &child))
        return 1;
    return (int)WaitForSingleObject(child.hProcess, INFINITE);
}
