using Coreutil.Fleet.Registry;
using Coreutil.Tests.Fleet.Simulation.Operations;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Fleet.Simulation.Apps;

/// <summary>Two users deploy the same changing directory as two applications, while fleetd and fleetctl are killed.</summary>
internal sealed class PruningWorld : ClusterWorld
{
    private const int Releases = 4;
    private readonly Dictionary<string, Wish> _wishes = [];
    private RegistrySnapshot _seen = RegistrySnapshot.Empty;

    public PruningWorld(SimulatedCluster cluster)
        : base(cluster) => Cluster.KeyChanged += _ => CheckRemovals();

    protected override async Task TellAsync()
    {
        Array.ForEach(Cluster.Machines, machine => machine.Start());
        await Cluster.PauseAsync(TimeSpan.FromSeconds(15));
        var work = Task.WhenAll(WorkAsync("shop"), WorkAsync("test"));
        while (!work.IsCompleted)
        {
            await Cluster.PauseAsync(Cluster.Seconds(5, 40));
            var machine = Cluster.AnyMachine();
            Cluster.Note($"OUTAGE {machine.Id} has its fleetd killed");
            machine.Kill();
            await Cluster.PauseAsync(Cluster.Seconds(0, 4));
            machine.Start();
        }

        await work;
    }

    private async Task WorkAsync(string app)
    {
        for (int release = 0; release < Releases; release++)
        {
            string[] plain = [.. ((string[])["db", "mail", "search"]).Where(_ => Cluster.Random.Chance(50))];
            string program = Cluster.Random.Chance(25) ? "false" : $"v{release}";
            var wish = _wishes[app] = new(program, Cluster.Random.Next(1, 4), plain, Before: UnitsOf(app));
            string folder = AppScripts.Fill(Path.Combine(Cluster.Directory, app), wish.Files);
            string line = $"deploy --app {app} --prune {(Cluster.Random.Chance(25) ? "--surge" : "")} {folder}";
            if (Cluster.Random.Chance(30))
            {
                var first = new SimulatedFleetctl(Cluster, line);
                await Cluster.PauseAsync(Cluster.Seconds(0, 15));
                first.Kill();
            }

            var command = new SimulatedFleetctl(Cluster, line);
            int code = await command.Ended;
            if (code != (wish.IsBroken ? 1 : 0))
            {
                Cluster.Fail("turn", $"{command.Line} exits with {code}: {command.Output}");
            }
            else if (!wish.IsBroken)
            {
                CheckResult(app, wish);
            }
        }
    }

    private string[] UnitsOf(string app) => [.. Cluster.Registry.Jobs.Keys.Where(name => AppOf(name) == app)];

    private IEnumerable<string> ProgramsOf(string app) => Cluster.Machines.SelectMany(machine => machine.Host.Running)
        .Where(unit => AppOf(unit.Name) == app).Select(unit => Path.GetFileName(unit.Text.Split('\n')[1]));

    private static string AppOf(string unit) => unit.Split('-')[0];

    private static string FileOf(string unit) => UnitName.Prefix(unit).Split('-')[1];

    private void CheckResult(string app, Wish wish)
    {
        var running = ProgramsOf(app).Where(program => program != "db");
        var wanted = wish.Plain.Except(["db"]).Concat(Enumerable.Repeat(wish.Program, wish.Instances));
        if (!running.Order().SequenceEqual(wanted.Order()) || UnitsOf(app).Any(name => Cluster.Registry.Jobs[name].App != app))
        {
            Cluster.Fail("exact", $"{app} runs {string.Join(' ', running)}, and should own and run {string.Join(' ', wanted)}");
        }
    }

    private void CheckRemovals()
    {
        var before = _seen;
        _seen = Cluster.Registry;
        foreach (var job in before.Jobs == _seen.Jobs ? [] : before.Jobs.Values.Where(job => !_seen.Jobs.ContainsKey(job.Name)))
        {
            var wish = _wishes[AppOf(job.Name)];
            bool isReplaced = ProgramsOf(AppOf(job.Name)).Count(program => program == wish.Program) >= wish.Instances;
            bool mayGo = !wish.IsBroken && isReplaced && !wish.Plain.Append("db").Contains(FileOf(job.Name));
            if (wish.Before.Contains(job.Name) && !mayGo)
            {
                Cluster.Fail("pruned", $"{job.Name} is destroyed for {wish}");
            }
        }
    }

    /// <param name="Before">The units that the application had before this release.</param>
    private sealed record Wish(string Program, int Instances, string[] Plain, string[] Before)
    {
        public bool IsBroken => Program == "false";

        public IEnumerable<(string Unit, string Text)> Files => Plain
            .Select(name => (name, ScriptedFleet.Text(name, name == "db" ? "Sticky=true" : "")))
            .Append(("web@", ScriptedFleet.Text(Program, $"Instances={Instances}")));
    }
}
