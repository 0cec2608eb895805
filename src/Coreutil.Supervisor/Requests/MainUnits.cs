using System.Collections.Immutable;
using Coreutil.Supervisor.Journal;
using Coreutil.Supervisor.Machine;
using Coreutil.Supervisor.Supervision;
using Coreutil.Supervisor.Units;

namespace Coreutil.Supervisor.Requests;

/// <summary>The units that a container exists for. unitd prints their output, and ends when the last of them has ended.</summary>
internal sealed class MainUnits
{
    private readonly UnitSupervisor _supervisor;
    private readonly TextWriter _output;
    private readonly TextWriter _error;
    private readonly ImmutableArray<(string Name, UnitJournal Journal, JournalCursor Begin)> _units;

    /// <param name="supervisor">Runs the units.</param>
    /// <param name="names">The full names of the units.</param>
    /// <param name="output">Receives the output of the units from now on.</param>
    /// <param name="error">Receives unitd's messages about the units.</param>
    public MainUnits(UnitSupervisor supervisor, ImmutableArray<string> names, TextWriter output, TextWriter error)
    {
        (_supervisor, _output, _error) = (supervisor, output, error);
        _units = [.. names.Select(name => (name, supervisor.JournalOf(name), supervisor.JournalOf(name).ReadLast(0, JournalFilter.Everything).Next))];
    }

    /// <summary>Returns the exit code of the first unit that failed, and 0 when all ended well.</summary>
    public async Task<int> RunAsync(CancellationToken cancel)
    {
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        var printing = Task.WhenAll(_units.Select(unit => PrintAsync(unit.Journal, unit.Begin, ending.Token)));
        try
        {
            for (long generation = 0; ;)
            {
                var codes = await _supervisor.AskAsync(supervisor => _units.Select(unit => CodeOf(supervisor, unit.Name)).ToArray());
                if (codes.All(code => code is not null))
                {
                    return codes.FirstOrDefault(code => code != 0) ?? 0;
                }

                generation = await _supervisor.WaitForChangeAsync(generation, cancel);
            }
        }
        finally
        {
            await ending.CancelAsync();
            await printing;
        }
    }

    /// <summary>Returns the exit code of a unit as a shell reports it. Returns null if the unit has not ended.</summary>
    private static int? CodeOf(UnitSupervisor supervisor, string name)
    {
        var unit = supervisor.Units.Find(name);
        return supervisor.Units.JobOf(name) is not null || unit is { IsIdle: false } ? null
            : unit is null || unit.Definition.LoadError is not null ? 1
            : unit.Result == ServiceResult.Success ? 0
            : unit is ProcessUnit { MainExit: { } exit } && exit.Status != 0 ? exit.Kind == ProcessExitKind.Exited ? exit.Status : 128 + exit.Status
            : 1;
    }

    private async Task PrintAsync(UnitJournal journal, JournalCursor next, CancellationToken ending)
    {
        while (true)
        {
            bool isLast = ending.IsCancellationRequested;
            var end = journal.FindBounds().End;
            (var lines, next) = journal.ReadOn(next, JournalFilter.Everything);
            foreach (var line in lines)
            {
                (line.Identifier == JournalLine.Own ? _error : _output).WriteLine(line.Text);
            }

            if (isLast && !next.IsBefore(end))
            {
                return;
            }

            await journal.WaitAsync(next).WaitAsync(ending).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}
