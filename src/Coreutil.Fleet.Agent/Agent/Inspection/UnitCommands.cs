using System.Collections.Immutable;
using Coreutil.Core.Linux;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Inspection;
using Coreutil.Fleet.Messages;
using Coreutil.Units;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Agent.Inspection;

/// <summary>Decides how a command gets into a unit of this machine: beside its main process, or through its container's engine.</summary>
public sealed class UnitCommands(Workloads workloads, IUnitManager manager, MachineContainers containers, TimeProvider time)
{
    private const int MostLooks = 100;
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(100);

    // With these a command would take sockets that it does not have, or speak for the main process.
    private static readonly string[] _variablesOfMain =
    [
        "JOURNAL_STREAM", "LISTEN_FDNAMES", "LISTEN_FDS", "LISTEN_PID", "NOTIFY_SOCKET", "SYSTEMD_EXEC_PID",
        "WATCHDOG_PID", "WATCHDOG_USEC",
    ];

    /// <exception cref="IOException">The unit cannot be entered. The message says why.</exception>
    public async Task<EnterRequest> PrepareAsync(string unit, ExecRequest request, string? user, CancellationToken cancel)
    {
        for (int look = 0; look < MostLooks; look++)
        {
            switch (await workloads.FindAsync(unit, cancel))
            {
                case Workload.None:
                    throw new IOException($"it has no running process: see {Hint.Of("status", unit)}");
                case Workload.Unknown(var reason):
                    throw new IOException(reason);
                case Workload.InContainer(var container):
                    return InContainer(container, request, user);
                case Workload.Processes when user is not null:
                    throw new IOException("only a container takes --user: leave it out, or use 'fleetctl ssh'");
                case Workload.Processes([var main, ..]) when HasExecuted(main):
                    return Beside(main, await manager.ReadEnvironmentAsync(unit, cancel), request);
            }

            await Task.Delay(_pause, time, cancel);
        }

        throw new IOException("its program has not begun yet: try again");
    }

    /// <summary>Until a new process executes the unit's program, it is a part of the unit manager, and may still be root.</summary>
    private static bool HasExecuted(int pid)
    {
        string name = SmallFile.TryReadText($"/proc/{pid}/comm")?.TrimEnd() ?? "";
        string[] words = SmallFile.TryReadText($"/proc/{pid}/cmdline")?.Split('\0') ?? [""];
        bool isOfSystemd = name is "systemd" or ['(', .., ')'] || Path.GetFileName(words[0]) == "systemd-executor";
        return !isOfSystemd && words is not ([""] or ["coreutil", "unit-executor", ""]);
    }

    /// <summary>
    /// The process also has what a start script has exported. But nginx, PostgreSQL and others overwrite their environment with a title
    /// for ps, so the settings of the unit fill the gaps.
    /// </summary>
    private static EnterRequest Beside(int main, ImmutableDictionary<string, string> configured, ExecRequest request)
    {
        var own = ReadVariables(SmallFile.TryReadText($"/proc/{main}/environ")?.Split('\0') ?? []);
        var environment = configured.SetItems(own).RemoveRange(_variablesOfMain);
        return new(request.Command, request.Term is { } term ? environment.SetItem("TERM", term) : environment, main);
    }

    private static IEnumerable<KeyValuePair<string, string>> ReadVariables(IEnumerable<string> assignments) =>
        from assignment in assignments
        let pair = assignment.Split('=', 2)
        where pair.Length == 2 && EnvironmentText.IsName(pair[0])
        select KeyValuePair.Create(pair[0], pair[1]);

    private EnterRequest InContainer(RunningContainer container, ExecRequest request, string? user)
    {
        string[] terminal = request.Terminal is null ? [] : ["--tty"];
        string[] term = request.Term is null ? [] : [$"--env=TERM={request.Term}"];
        string[] asUser = user is null ? [] : [$"--user={user}"];
        string[] client = [.. containers.ClientOf(container.Engine), "exec", "--interactive", .. terminal, .. term, .. asUser];
        var environment = ReadVariables(NativeStrings.OwnEnvironment()).ToImmutableDictionary().RemoveRange(_variablesOfMain);
        return new([.. client, container.Id, .. request.Command], environment, Process: null);
    }
}
