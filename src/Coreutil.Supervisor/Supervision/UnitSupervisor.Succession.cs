using Coreutil.Core.Linux;
using Coreutil.Supervisor.Jobs;
using Coreutil.Supervisor.Loading;
using Coreutil.Supervisor.Machine;
using Coreutil.Supervisor.State;
using Coreutil.Supervisor.Units;
using Coreutil.Units;
using Coreutil.Units.Files;

namespace Coreutil.Supervisor.Supervision;

/// <summary>Passes the units from one supervisor to the next: by files, which are written at every change, and by the sockets that the guard keeps.</summary>
public sealed partial class UnitSupervisor
{
    private string RuntimeDirectory => Path.Combine(_options.StateDirectory, "run");

    /// <summary>
    /// Ends this supervisor so that another one can start. It first handles all events that it has received, and then saves the units. Returns the reason if it
    /// cannot end. Runs on the loop.
    /// </summary>
    public string Leave(Action end)
    {
        using var noProcess = _host.Children.Freeze();
        using var noMessage = _notify.Freeze();
        using var noOutput = _output.Freeze();
        while (_loop.TryTake(out var step))
        {
            step();
            Settle();
        }

        if (Units.Of<AutomountUnit>().FirstOrDefault(unit => unit.IsAwaited) is { } awaited)
        {
            return $"a process waits for the file system of {awaited.Name}: try again when it is mounted";
        }

        _memories.Note(Units.All);
        if (_memories.TryWrite())
        {
            end();
        }

        // This supervisor goes on reading output, so the files must not keep an incomplete line.
        _memories.Note(Units.All);
        return "the states of the units cannot be saved: free some space on the disk of the state directory";
    }

    private void Recover()
    {
        // Triggers come last, because they look at the units that they start.
        var left = _memories.ReadAll().Select(saved => (saved.Memory, Unit: Units.Find(saved.Name) ?? TakeWithoutFile(saved.Name))).OrderBy(saved => saved.Unit is TriggerUnit).ToArray();
        foreach (var (memory, unit) in left)
        {
            if (memory is not null && unit is not null)
            {
                // The saved state is not a change. Only later changes are reported.
                unit.Recall(memory);
                unit.Seen = new(unit.State, unit.IsIdle, unit.Refusals);
            }

            if (memory is not { HasLeftOvers: true })
            {
                (unit as ProcessUnit)?.KillUnknown();
            }
        }

        foreach (var (memory, unit) in left)
        {
            if (memory?.Job is { } job && unit is not null)
            {
                _jobs.Recall(unit, job);
            }
        }

        DeletePrivateBut([.. left.Select(saved => saved.Unit?.Name).OfType<string>()]);
        _guard?.DropTheRest(pid => _host.Owners.Find(pid) is not null);
        _watch.CheckMounts();
        _host.Children.Begin(OnProcessExited, _loop.WaitForRoom);
        foreach (var service in Units.Of<ProcessUnit>())
        {
            service.CheckAdopted();
            service.CheckGroup();
        }

        Settle();
        _guard?.TellAlive();
    }

    /// <summary>Makes a unit for a running service whose unit file was deleted, so that it can be seen and stopped. It is forgotten after the stop.</summary>
    private ServiceUnit? TakeWithoutFile(string name)
    {
        if (UnitName.Suffix(name) != "service")
        {
            return null;
        }

        var service = new ServiceUnit(new() { Name = name, Description = name, LoadState = UnitTable.NotFound, LoadError = $"Unit {name} not found." }, _host);
        Units.Take(service);
        _toCollect.Add(service);
        return service;
    }

    /// <summary>Deletes temporary directories of services that ended with the machine, or that the previous supervisor did not delete in time.</summary>
    private void DeletePrivateBut(HashSet<string> units)
    {
        string directory = ServiceDirectories.PrivateIn(_options.StateDirectory);
        foreach (string left in Directory.Exists(directory) ? Directory.GetDirectories(directory).Where(path => !units.Contains(Path.GetFileName(path))) : [])
        {
            try
            {
                HeldPath.DeleteLarge(left);
            }
            catch (Exception refused) when (refused is IOException or UnauthorizedAccessException)
            {
                _log($"cannot delete {left}: {refused.Message}");
            }
        }
    }

    private IEnumerable<string> Enabled => HostStandIns.Targets.SelectMany(target => Files.LinkedInto(target, "wants").Concat(Files.LinkedInto(target, "requires")));

    private void StartEnabled()
    {
        if (_booting.Read() is not null)
        {
            return;
        }

        Units.EnqueueAll(_options.MainUnits.IsEmpty ? Enabled : _options.MainUnits, JobKind.Start);

        // The jobs must be on disk before the record says that they were queued.
        _memories.TryWrite();
        _booting.Write(_triggers.Startup);
    }

    /// <summary>
    /// Returns what to save of a unit. Returns null if systemd would not have it in memory, unless a client has loaded it and may ask for
    /// the result of its start. A unit of the host is saved only for its job.
    /// </summary>
    private UnitMemory? MemoryOf(SupervisedUnit unit)
    {
        if (_jobs.JobOf(unit.Name) is { } job)
        {
            return unit.Remember() with { Job = new(job.Kind, job.IsRunning) };
        }

        // fleetd must not start a stopped unit through one that needs it.
        bool isAwaited = unit.LastEnd == EndCause.Stopped && Units.ReferringTo(unit).Any(HasResultForClient);
        return !unit.BelongsToHost && (Units.IsInMemory(unit) || HasResultForClient(unit) || isAwaited) ? unit.Remember() : null;
    }

    private bool HasResultForClient(SupervisedUnit unit) =>
        unit.LastStart != StartResult.Pending && File.Exists(Path.Combine(_options.LoadedUnits, unit.Name));

    private void NoteJob(SupervisedUnit unit)
    {
        if (Units.Has(unit))
        {
            _memories.Note([unit]);
        }
    }

    private void SaveChanged()
    {
        if (!_memories.TryWrite() && _saving.Deadline is null)
        {
            _saving.Arm(_time.GetUtcNow() + _savingPause);
        }
    }
}
