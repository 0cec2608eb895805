using System.Globalization;
using Coreutil.Supervisor.Exec;
using Coreutil.Supervisor.Journal;
using Coreutil.Supervisor.Loading;
using Coreutil.Supervisor.Machine;

namespace Coreutil.Supervisor.Units;

/// <summary>Moves the output of a service from its pipe to its journal.</summary>
/// <param name="host">Provides the output pump and the journals.</param>
/// <param name="unit">The name of the service.</param>
/// <param name="definition">Returns the definition of the unit, which says how to read its lines.</param>
/// <param name="process">Returns the PID that the journal shows for the lines.</param>
internal sealed class ServiceOutput(ServiceHost host, string unit, Func<UnitDefinition> definition, Func<int> process)
{
    private readonly string _pipe = Path.Combine(host.StateDirectory, "journal", $"{unit}{UnitJournals.PipeSuffix}");
    private readonly LineCount _count = new(host.Time);

    // The table would let go of a quiet journal, and so forget the size of its files.
    private readonly UnitJournal _journal = host.Journals.Of(unit);
    private OutputPipe? _open;
    private volatile string? _failure;

    /// <summary>Opens the pipe, and returns the descriptor that the service's processes write to. If there can be no pipe, the service runs anyway.</summary>
    /// <param name="half">The beginning of a line that the previous supervisor has read.</param>
    public int Open(byte[]? half = null)
    {
        try
        {
            return (_open ??= host.Output.Open(_pipe, Append, half ?? [])).Writing;
        }
        catch (IOException refused)
        {
            host.Journals.Report(unit, $"{unit}: Its output is lost: {refused.Message}", Priorities.Warning);
            return host.Output.Nowhere;
        }
    }

    /// <summary>The beginning of a line that is not complete yet. Empty unless the pump is frozen.</summary>
    public byte[] HalfLine => _open is { } pipe ? host.Output.HalfLine(pipe) : [];

    /// <summary>Reads the rest of a process's output after its end, so that the journal shows it before the message about the end.</summary>
    /// <param name="isAll">True if it was the last process of the service.</param>
    public void Drain(bool isAll)
    {
        if (_open is { } pipe)
        {
            host.Output.Drain(pipe, isAll);
        }
    }

    /// <summary>Returns why the last command was not run, if an executor reported a reason since the last call. Otherwise returns null.</summary>
    public string? TakeFailure()
    {
        string? failure = _failure;
        _failure = null;
        return failure?[(failure.IndexOf(": ", StringComparison.Ordinal) + 2)..];
    }

    /// <summary>Closes the pipe. Called when no process writes any more and all output was read.</summary>
    public void Close()
    {
        if (_open is { } pipe)
        {
            host.Output.Close(pipe);
            _open = null;
        }
    }

    public void Forget()
    {
        Close();
        File.Delete(_pipe);
    }

    private void Append(IReadOnlyList<string> lines)
    {
        var context = definition().Context;
        _failure = lines.LastOrDefault(line => line.StartsWith(Executor.FailureMark, StringComparison.Ordinal)) ?? _failure;
        string identifier = context.Identifier ?? Path.GetFileName(definition().Service.Start.FirstOrDefault()?.Path ?? unit);
        Write(process(), identifier, [.. lines.Select(line => context.HasLevelPrefix ? Priorities.TakePrefix(line, context.Level) : (context.Level, line))]);
    }

    /// <summary>
    /// Writes lines to the journal, up to the rate limit. A service must not keep the disk busy, and must not push its own earlier lines out of the journal.
    /// </summary>
    public void Write(int sender, string identifier, params ReadOnlySpan<(int Priority, string Text)> lines)
    {
        var (written, dropped) = _count.Take(lines.Length, definition().Context.LineLimit);
        if (dropped > 0)
        {
            host.Journals.Report(unit, string.Create(CultureInfo.InvariantCulture, $"Suppressed {dropped} messages from {unit}"), Priorities.Warning);
        }

        if (written > 0)
        {
            _journal.FileBytes = definition().Context.LineLimit.FileBytes;
            host.Journals.Append(unit, sender, identifier, lines[..written].ToArray());
        }
    }
}
