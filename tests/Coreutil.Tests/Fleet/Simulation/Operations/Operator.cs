using System.Globalization;
using Coreutil.Fleet.Jobs;
using Coreutil.Tests.Raft.Simulation;

namespace Coreutil.Tests.Fleet.Simulation.Operations;

/// <summary>The people who run fleetctl. They write unit files, do not wait for each other, and sometimes kill a command.</summary>
internal sealed class Operator(SimulatedCluster cluster)
{
    private const string Timeout = "--timeout 45s";
    private readonly SeededRandom _random = cluster.Random;
    private readonly List<ServiceDesign> _services = [];
    private readonly List<SimulatedFleetctl> _commands = [];
    private readonly Dictionary<string, string> _firstFiles = new(StringComparer.Ordinal);
    private int _version;
    private bool _hasGoneHome;

    /// <summary>True while a command runs that may destroy any instance of the service, whatever the health of the others.</summary>
    public bool MayDestroyAll(string service) => _commands.Where(command => !command.Ended.IsCompleted).Select(command => command.Line)
        .Any(line => line.StartsWith("destroy ", StringComparison.Ordinal) || line.EndsWith($"{service} 0", StringComparison.Ordinal))
        || cluster.Registry.Operations.Values.Any(one => one is { IsOpen: true, Request.Count: 0 } && one.Request.Units.Contains(service));

    /// <summary>Starts the first version of each service.</summary>
    public async Task SetUpAsync()
    {
        foreach (string name in ((string[])["web", "search", "queue"]).Take(cluster.Plan.Units))
        {
            var kind = name == "web" ? ServiceKind.Template : _random.Of(ServiceKind.Template, ServiceKind.Single, ServiceKind.Global);
            _services.Add(ServiceDesign.Draw(name, kind, _random));
        }

        if (_services.Find(service => service.Kind == ServiceKind.Global) is { } global && _random.Chance(30))
        {
            _services[0] = _services[0] with { Requires = global.File };
        }

        await Task.WhenAll(_services.Select(StartAsync));
    }

    /// <summary>Begins one command.</summary>
    public void Act()
    {
        int index = _random.Next(_services.Count);
        string line = _random.Next(100) switch
        {
            < 33 => Deploy(index),
            < 42 => $"rollback {Pace()}",
            < 58 => $"drain {Limits()} {cluster.AnyMachine().Id}",
            < 69 => $"undrain {cluster.Registry.Drained.FirstOrDefault(cluster.AnyMachine().Id)}",
            < 77 => $"rebalance {Limits()}",
            < 87 => Scale(_services[index].Kind == ServiceKind.Template ? _services[index] : _services[0]),
            < 97 => $"restart {Limits()} {string.Join(' ', SomeUnitsOf(_services[index]))}",
            _ => StopForAWhile(SomeUnitsOf(_services[index])),
        };
        _ = KillLaterAsync(Run(line), _random.Chance(30) ? cluster.Seconds(0, 12) : cluster.Seconds(30, 90));
    }

    /// <summary>Kills all commands, and begins no others that were planned.</summary>
    public void GoHome()
    {
        _hasGoneHome = true;
        _commands.ForEach(command => command.Kill());
    }

    /// <summary>
    /// Shows that nothing is left that blocks the next operation. The operator keeps one service, repairs it with a good version that fits
    /// everywhere, and then moves or restarts it.
    /// </summary>
    public async Task OperateAfreshAsync()
    {
        var service = _random.Of<ServiceDesign>([.. _services]) with { Demands = "", Requires = null, StopSeconds = 1 };
        var others = cluster.Registry.Jobs.Keys.Where(name => InstanceRecord.ServiceOf(name) != service.File);
        await SucceedAsync($"destroy {string.Join(' ', others)}");
        foreach (string machineId in cluster.Registry.Drained)
        {
            await SucceedAsync($"undrain {machineId}");
        }

        // fleetctl(1) asks for a higher limit if some instances have no machine.
        var started = cluster.Registry.Jobs.Values.Where(job => job.TargetState == TargetState.Launched);
        int homeless = started.Count(job => job is { TargetMachine: null, IsGlobal: false });
        await SucceedAsync($"deploy --wait 0s --max-unavailable {1 + homeless} {Write(service.File, service.Text(NextProgram("good")))}");
        if (cluster.Registry.Jobs.Values.FirstOrDefault(job => job.TargetMachine is not null) is { } placed)
        {
            await SucceedAsync(_random.Chance(60) ? $"drain {placed.TargetMachine}" : $"restart {placed.Name}");
        }
    }

    private async Task StartAsync(ServiceDesign service)
    {
        string path = _firstFiles[service.File] = Write(service.File, service.Text(NextProgram(_random.Of("good", "good", "slow"))));
        if (service.Kind != ServiceKind.Template)
        {
            await SucceedAsync($"start --no-block {path}");
            return;
        }

        if (_random.Chance(60))
        {
            await SucceedAsync($"submit {path}");
        }

        int count = _random.Of(1, 2, 2, 3, 3, 4);
        await SucceedAsync($"scale --no-block {path} {count}");
        if (service.HasSidekick)
        {
            await SucceedAsync($"scale --no-block {Write(service.SidekickFile, service.SidekickText(NextProgram("good")))} {count}");
        }
    }

    private string Deploy(int index)
    {
        var service = _services[index] = _random.Chance(30) ? _services[index].WithOtherDemands(_random) : _services[index];
        List<string> files = [Write(service.File, service.Text(AnyProgram()))];
        if (service.HasSidekick && _random.Chance(30))
        {
            files.Add(Write(service.SidekickFile, service.SidekickText(AnyProgram())));
        }

        if (_random.Chance(20) && _services[(index + 1) % _services.Count] is var second && second != service)
        {
            files.Add(Write(second.File, second.Text(AnyProgram())));
        }

        if (_random.Chance(20))
        {
            string program = NextProgram(_random.Chance(20) ? "false" : "migrate");
            files.Add(Write("migrate.service", ServiceDesign.MigrationText(program, _random.Chance(30) ? ProvideBadDatabase() : null)));
        }

        return $"deploy {Pace()} {string.Join(' ', files)}";
    }

    /// <summary>Returns the name of a unit that is missing, or that is loaded everywhere and fails when a migration needs it.</summary>
    private string ProvideBadDatabase()
    {
        const string Name = "database.service";
        if (!cluster.Registry.Jobs.ContainsKey(Name) && _random.Chance(60))
        {
            Run($"load --no-block {Write(Name, new ServiceDesign("database", ServiceKind.Global).Text(NextProgram("false")))}");
        }

        return Name;
    }

    private string Scale(ServiceDesign service) => $"scale {_firstFiles[service.File]} {(_random.Chance(5) ? 0 : _random.Next(1, 5))}";

    private string StopForAWhile(string[] units)
    {
        cluster.EverStopped.UnionWith(units);
        _ = StartLaterAsync();
        return $"stop {string.Join(' ', units)}";

        async Task StartLaterAsync()
        {
            await cluster.PauseAsync(cluster.Seconds(1, 40));
            if (!_hasGoneHome)
            {
                Run($"start --no-block {string.Join(' ', units.Where(cluster.Registry.Jobs.ContainsKey))}");
            }
        }
    }

    /// <summary>Returns one unit of the service or of its sidekick, or all of them.</summary>
    private string[] SomeUnitsOf(ServiceDesign service)
    {
        string[] names = [.. cluster.Registry.Jobs.Keys.Where(name => name.StartsWith(service.Name, StringComparison.Ordinal))
            .Where(name => !name.Contains("@.", StringComparison.Ordinal))];
        return names.Length > 0 && _random.Chance(50) ? [_random.Of<string>(names)] : names;
    }

    private string Limits() => _random.Chance(15) ? $"{Timeout} --max-unavailable 2" : Timeout;

    private string Pace()
    {
        bool likesSurge = cluster.Plan.Seed % 3 == 0;
        string limits = likesSurge
            ? _random.Of("--surge", "--surge", "--surge", "--surge", "--surge", "--surge --max-unavailable 2", "")
            : _random.Of("", "", "", "", "--batch 2", "--batch 3 --max-unavailable 2", "--batch 2 --max-unavailable 1");
        return $"{Timeout} {limits} {_random.Of("", "", "", "--wait 15s")}";
    }

    private string AnyProgram() => NextProgram(_random.Of("good", "good", "good", "good", "slow", "slow", "false", "sick", "exits"));

    private string NextProgram(string name) => string.Create(CultureInfo.InvariantCulture, $"{name} v{++_version}");

    /// <summary>Writes a unit file into a directory of its own, because an earlier command may still read the previous one.</summary>
    private string Write(string name, string text)
    {
        string directory = Path.Combine(cluster.Directory, string.Create(CultureInfo.InvariantCulture, $"v{_version}"));
        string path = Path.Combine(Directory.CreateDirectory(directory).FullName, name);
        File.WriteAllText(path, text);
        cluster.Note($"v{_version}/{name}: {text.Replace('\n', ' ')}");
        return path;
    }

    private SimulatedFleetctl Run(string line)
    {
        var command = new SimulatedFleetctl(cluster, line);
        _commands.Add(command);
        return command;
    }

    private async Task SucceedAsync(string line)
    {
        var command = Run(line);
        _ = KillLaterAsync(command, TimeSpan.FromMinutes(6));
        if (await command.Ended != 0)
        {
            cluster.Fail("fresh", $"fleetctl {command.Line} fails: {command.Output.Trim().Replace('\n', ' ')}");
        }
    }

    private async Task KillLaterAsync(SimulatedFleetctl command, TimeSpan pause)
    {
        await cluster.PauseAsync(pause);
        command.Kill();
    }
}
