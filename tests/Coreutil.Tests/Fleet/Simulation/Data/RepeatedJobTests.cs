using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Data;

// docs/reference/data.md: the warning comes before the run, because a user may not stay for the end of the deployment.
public sealed class RepeatedJobTests : IDisposable
{
    private const string Directory = "StateDirectory=notes\n";

    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Fact]
    public void The_plan_names_a_changed_job_that_would_start_empty()
    {
        _fleet.StartOn("m2", Text("db", "Sticky=true", Directory), "db");
        _fleet.Type($"deploy {_fleet.Write("job.service", Text("fill", "Once=true\nSticky=false", Directory))}");
        string next = $"deploy {_fleet.Write("job.service", Text("fill", "Once=true\nSticky=false", $"{Directory}Nice=1\n"))}";
        Assert.DoesNotContain("starts empty", _fleet.Type($"{next} --dry-run"), StringComparison.Ordinal);

        _fleet.Type("unload db");
        _fleet.LoseSecond();
        _fleet.Type("forget-machine m2");

        _fleet.Type($"{next} --dry-run").Says("job.service starts empty on ");
    }
}
