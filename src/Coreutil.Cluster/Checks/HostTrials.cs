using Coreutil.CloudInit;
using Coreutil.Core.Files;
using Coreutil.Fleet.Containers;

namespace Coreutil.Cluster.Checks;

/// <summary>Asks systemd and firewalld what they allow, because no file tells that.</summary>
internal static class HostTrials
{
    /// <summary>Prints "ran" or why not. The shell removes the program even if the check is killed, and systemd forgets the unit.</summary>
    private const string ProgramTrial = """
        exec 2>&1
        trap 'rm -f "$program"' EXIT
        trap 'echo interrupted; exit' HUP INT TERM PIPE
        program=$(mktemp "$0/.check-XXXXXX") && echo '#!/bin/sh' >"$program" && chmod 700 "$program" || exit
        said=$(systemd-run --quiet --collect -p Type=oneshot -p DefaultDependencies=no -p TimeoutStartSec=30 "$program" 2>&1) &&
          echo ran || echo "systemd-run: $said"
        """;

    /// <summary>Returns null if a service can start a new program in the directory. SELinux may forbid that to systemd alone.</summary>
    public static async Task<string?> WhyNoProgramRunsAsync(string directory, CancellationToken cancel)
    {
        string[] words = await HostPrograms.ReadWordsAsync("/bin/sh", ["-c", ProgramTrial, directory], cancel);
        return words is ["ran"] ? null : string.Join(' ', words.DefaultIfEmpty("the trial was killed"));
    }

    /// <summary>Asks only for the default zone, and another rule may open the port. So the result is only advice.</summary>
    public static async Task<CheckResult[]> AskFirewalldAsync(int port, CancellationToken cancel)
    {
        string? service = HostFirewall.FirewalldServiceOf(port);
        bool isClosed = await DeniesAsync($"--query-port={port}/tcp")
            && (service is null || await DeniesAsync($"--query-service={service}"));
        string remedy = $"run '{HostFirewall.FirewalldCommandFor($"--add-port={port}/tcp")}'";
        return isClosed ? [new("firewall", Level.Warning, $"firewalld closes a port of the ingress: {remedy}") { IsAdvice = true }] : [];

        // Other exit codes than 0 and 1 are errors, such as a firewalld that does not run.
        async Task<bool> DeniesAsync(string query) =>
            ProgramPath.TryFind("firewall-cmd") is { } program
            && await HostPrograms.RunAsync(program, ["--quiet", query], "", TimeSpan.FromMinutes(10), cancel) == 1;
    }
}
