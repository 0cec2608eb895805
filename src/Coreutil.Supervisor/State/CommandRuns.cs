using System.Collections.Immutable;
using Coreutil.Supervisor.Machine;

namespace Coreutil.Supervisor.State;

/// <summary>One run of a command since the last start of its service.</summary>
public sealed record CommandRun(int Pid, Moment Start)
{
    public Moment? Stop { get; init; }

    public ProcessExit? Exit { get; init; }

    /// <summary>The reason why the command was not run. Null if it was run.</summary>
    public string? Failure { get; init; }
}

/// <summary>A run, and the index of its command among the commands of the service.</summary>
public sealed record CommandRunMemory(int Command, CommandRun Run);

/// <summary>The results of a service's commands since its last start. <c>show</c> and <c>status</c> print them.</summary>
public sealed class CommandRuns
{
    private readonly Dictionary<ServiceCommand, CommandRun> _runs = new(ReferenceEqualityComparer.Instance);

    /// <summary>The run of the main process, whether unitd started it as such or found it later.</summary>
    public CommandRun? Main { get; private set; }

    public CommandRun? Of(ServiceCommand command) => _runs.GetValueOrDefault(command);

    public void Clear()
    {
        _runs.Clear();
        Main = null;
    }

    public void Begin(ServiceCommand command, int pid, Moment now) => _runs[command] = new(pid, now);

    public void BeginMain(int pid, Moment now) => Main = Main?.Pid == pid && Main.Stop is null ? Main : new(pid, now);

    public void End(int pid, ProcessExit exit, Moment now, string? failure = null)
    {
        foreach (var (command, run) in _runs.Where(entry => entry.Value.Pid == pid && entry.Value.Stop is null).ToArray())
        {
            _runs[command] = run with { Stop = now, Exit = exit, Failure = failure };
        }

        if (Main is { Stop: null } main && main.Pid == pid)
        {
            Main = main with { Stop = now, Exit = exit, Failure = failure };
        }
    }

    public ImmutableArray<CommandRunMemory> Remember(ServiceSettings settings) =>
        [.. settings.Commands.Index().Where(entry => _runs.ContainsKey(entry.Item.Command)).Select(entry => new CommandRunMemory(entry.Index, _runs[entry.Item.Command]))];

    /// <summary>Restores saved runs by the index of their commands. Commands that were read again, or by another supervisor, are new objects.</summary>
    public void Recall(ServiceSettings settings, ImmutableArray<CommandRunMemory> runs, CommandRun? main)
    {
        Clear();
        Main = main;
        var commands = settings.Commands.Select(entry => entry.Command).ToArray();
        foreach (var (command, run) in runs.IsDefault ? [] : runs.Where(run => run.Command < commands.Length))
        {
            _runs[commands[command]] = run;
        }
    }
}
