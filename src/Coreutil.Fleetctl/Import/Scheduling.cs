namespace Coreutil.Fleetctl.Import;

/// <summary>Decides where, when and how often the services run. They stay on one machine, because networks and volumes are local.</summary>
internal sealed class Scheduling
{
    private const int MostInstances = 100;

    private readonly ImportPlan _plan;
    private readonly Dictionary<string, int> _counts;
    private readonly HashSet<string> _jobs;
    private readonly HashSet<string> _writers;

    /// <summary>The service that all others follow.</summary>
    private readonly ComposeValue? _anchor;

    /// <param name="writers">The services with a writable volume.</param>
    public Scheduling(ComposeValue[] services, HashSet<string> writers, ImportPlan plan)
    {
        (_plan, _writers) = (plan, writers);
        _counts = services.ToDictionary(service => service.Name, ReadCount);
        var dependencies = services.SelectMany(service => service["depends_on"].Entries);
        _jobs = [.. dependencies.Where(one => one["condition"].Text == "service_completed_successfully").Select(one => one.Name)];

        // A deployment starts the anchor before the jobs, so it should wait for nothing.
        _anchor = services
            .Where(service => _counts[service.Name] == 1)
            .OrderBy(service => service["depends_on"].Entries.Length > 0)
            .ThenBy(service => _jobs.Contains(service.Name))
            .ThenBy(service => !writers.Contains(service.Name))
            .FirstOrDefault();
    }

    public string FileOf(ComposeValue service) => _counts[service.Name] == 1 ? $"{service.Name}.container" : $"{service.Name}@.container";

    public void AddTo(ContainerText unit, ComposeValue service)
    {
        Array.ForEach(service["depends_on"].Entries, dependency => AddDependency(unit, dependency));
        AddRestart(unit, service);
        if (_counts[service.Name] != 1)
        {
            unit.AddLine("X-Fleet", $"Instances={_counts[service.Name]}");
        }

        if (_anchor is null)
        {
            _plan.Refuse(ReplicasOf(service), "one service must be single, so that the others can follow it: add Instances= later");
        }
        else if (service != _anchor)
        {
            unit.AddLine("X-Fleet", $"MachineOf={_anchor.Name}.service");
        }
        else if (_writers.Count > 0 && !_writers.Contains(service.Name) && _jobs.Contains(service.Name))
        {
            // The services with data could not follow it to another machine.
            unit.AddLine("X-Fleet", "Sticky=true");
        }

        if (!_jobs.Contains(service.Name))
        {
            // Compose keeps the volumes that an image declares, and only an engine can tell whether it has any.
            unit.AddLine("X-Fleet", "ImageVolumes=keep");
        }
    }

    private static ComposeValue ReplicasOf(ComposeValue service) => service["scale"].Or(service["deploy"]["replicas"]);

    private int ReadCount(ComposeValue service)
    {
        if (int.TryParse(ReplicasOf(service).Text ?? "1", out int count) && count is >= 0 and <= MostInstances)
        {
            return count;
        }

        _plan.Refuse(ReplicasOf(service), $"give a number up to {MostInstances}");
        return 1;
    }

    private void AddDependency(ContainerText unit, ComposeValue dependency)
    {
        dependency["required"].Skip();
        int count = _counts.GetValueOrDefault(dependency.Name);
        for (int number = 1; number <= count; number++)
        {
            unit.AddLine("Unit", count == 1 ? $"After={dependency.Name}.service" : $"After={dependency.Name}@{number}.service");
        }

        if (dependency["condition"].Text == "service_healthy")
        {
            _plan.Note(dependency, "After= does not wait for health after a reboot, so the program must try again, or be restarted");
        }

        if (dependency["restart"].IsTrue)
        {
            _plan.Note(dependency["restart"], "left out, because a deployment restarts only the units that have changed");
        }
    }

    private void AddRestart(ContainerText unit, ComposeValue service)
    {
        var policy = service["deploy"]["restart_policy"]["condition"].Or(service["restart"]);
        if (_jobs.Contains(service.Name))
        {
            unit.AddLine("X-Fleet", "Once=true");
            _plan.Note(service, "another service waits for its end, so it is a job, which runs once for each version");
            return;
        }

        switch (policy.Text?.Split(':'))
        {
            case ["always" or "unless-stopped" or "any"]:
                unit.AddLine("Service", "Restart=always");
                return;
            case ["no" or "none"]:
                unit.AddLine("Service", "Restart=no");
                break;
            case null or ["on-failure"]:
                // A service without a policy may be meant to end, which Restart=always would repeat for ever.
                unit.AddLine("Service", "Restart=on-failure");
                break;
            case ["on-failure", _]:
                unit.AddLine("Service", "Restart=on-failure");
                _plan.Note(policy, "the number of attempts is left out");
                break;
            default:
                _plan.Refuse(policy, "write always, unless-stopped, on-failure or no");
                break;
        }

        _plan.Note(service, "write Restart=always if this is a server, or add Once=true to [X-Fleet] if it is meant to end");
    }
}
