using System.Text.Json.Nodes;

namespace Coreutil.FunctionalTests.Inspection;

/// <summary>What fleetctl(1) promises about exec and top, whatever runs the unit.</summary>
/// <param name="run">Runs a script of bash in which fleetctl reaches the cluster.</param>
internal sealed class InspectionChecks(Func<string, Task<Outcome>> run)
{
    /// <summary>Like nginx, the program overwrites its environment with a title.</summary>
    public const string RetitledService = """
        [Service]
        ExecStart=/usr/bin/perl -e '$$0 = "retitled " x 2000; sleep 1000'
        Environment="GREETING=a b"
        WorkingDirectory=/usr
        LimitNOFILE=777

        """;

    /// <summary>A script for sh that holds 100 MiB in a child, and keeps starting short commands.</summary>
    public const string Load = "dd if=/dev/zero bs=100M count=1 | sleep 1000 & while :; do seq 100000 >/dev/null; sleep 0.1; done";

    public async Task<string> ShellAsync(string script) => (await run(script)).Of(script);

    public Task<string> UntilAsync(string script) =>
        ShellAsync($"until ({script}) >/dev/null 2>&1 || [ $SECONDS -ge 50 ]; do {Polling.ShellPause}; done; {script}");

    public async Task CheckStreamsAsync(string unit, bool isInPodman = false)
    {
        await UntilAsync($"fleetctl exec {unit} true");

        var words = await run($"""
            fleetctl exec {unit} sh -c 'printf "<%s>" "$@"; echo err >&2; exit 7' - '$HOME;' "a 'b" '' --help @x -- ä
            """);
        Assert.Equal(new(7, "<$HOME;><a 'b><><--help><@x><--><ä>", "err\n"), words);

        await ShellAsync($"cat /bin/bash | fleetctl exec {unit} -- cat | cmp - /bin/bash");

        // Podman drops the output that it has not passed on when a command ends with unread input. So there the command waits until
        // its line has arrived.
        string firstLine = $"yes 2>/dev/null | fleetctl exec {unit} head -n 1";
        string confirmedLine = $$"""
            yes 2>/dev/null | fleetctl exec {{unit}} sh -c 'head -n 1; until [ -e /seen ]; do sleep 0.1; done' |
              { read -r line; echo "$line"; fleetctl exec {{unit}} touch /seen </dev/null; cat; }
            exit ${PIPESTATUS[1]}
            """;
        Assert.Equal("y\n", await ShellAsync(isInPodman ? confirmedLine : firstLine));

        // The command sees the size and its change, and gets Ctrl-C as a key. The local terminal is as before afterwards.
        string screen = await ShellAsync($$"""
            cd $(mktemp -d); trap 'rm -r $PWD' EXIT
            export REMOTE='trap "exit 9" INT; while :; do stty size; sleep 0.2; done' SHELL=/bin/bash
            await() { until grep -qs "$1" screen || [ $SECONDS -ge 50 ]; do sleep 0.1; done; }
            { await '30 100'; stty -F $(cat tty) rows 31; await '31 100'; printf '\3'; await 'code '; } | script -qfc '
              tty >tty; stty rows 30 cols 100; before=$(stty -g)
              fleetctl exec {{unit}} sh -c "$REMOTE"; echo "code $? $([ $before = $(stty -g) ] && echo restored)"' /dev/null | tee screen
            """);
        Assert.Matches("(?s)30 100\r\n.*31 100\r\n.*code 9 restored", screen);
    }

    /// <summary>The unit is a <see cref="RetitledService"/>.</summary>
    public async Task CheckSurroundingsAsync(string unit)
    {
        await UntilAsync($"fleetctl status {unit} | grep 'Main PID.*retitled'");
        const string Script = "echo $GREETING; pwd; ulimit -n; ls /proc/$$/fd; echo $FLEETCTL_ENDPOINT$NOTIFY_SOCKET. >/dev/stdout";
        Assert.Equal("a b\n/usr\n777\n0\n1\n2\n.\n", await ShellAsync($"fleetctl exec {unit} sh -c '{Script}'"));
    }

    /// <summary>The unit runs <see cref="Load"/>. No client of an engine has that much memory.</summary>
    public async Task CheckLoadAsync(string unit)
    {
        const long Held = 100 << 20;
        string json = "";
        for (int attempt = 0; attempt < 30; attempt++)
        {
            json = await ShellAsync($"fleetctl top -o json {unit}");
            var machine = Assert.Single(JsonNode.Parse(json)!.AsArray())!;
            var usage = machine["units"]!.AsArray().SingleOrDefault();
            if ((long?)usage?["memory"] is >= Held and < Held * 3 / 2 && (double?)usage["cpu"] is > 0 and < 1)
            {
                Assert.InRange((long)machine["memory"]!, Held, (long)machine["memoryTotal"]!);
                return;
            }
        }

        Assert.Fail($"top does not show the load of {unit}: {json}");
    }
}
