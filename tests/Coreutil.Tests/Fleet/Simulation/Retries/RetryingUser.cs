using Coreutil.Tests.Fleet.Simulation.Operations;
using Coreutil.Tests.Raft.Simulation;

namespace Coreutil.Tests.Fleet.Simulation.Retries;

/// <summary>One person who types a command after the other, and repeats, aborts or corrects each one that fails.</summary>
internal sealed class RetryingUser(SimulatedCluster cluster, RuleCheck check)
{
    private const int MostAttempts = 3;
    private readonly SeededRandom _random = cluster.Random;
    private Release _release = new(0);
    private int _written;

    public Task<bool> SetSecretAsync(string value) => TypeAsync($"secret set --timeout 45s key {Write(new() { ["key"] = value })}/key");

    public async Task DeployAsync()
    {
        _release = new(
            _release.Number + 1,
            _random.Of("migrate", "migrate", "slow", "long", "false"),
            _random.Of("good", "good", "good", "false", "sick"),
            _random.Of("web", "web", "web", "large", "wrong"))
        {
            WorkerPlace = _random.Chance(25) ? $"MachineID={cluster.AnyMachine().Id}\n" : "",
        };
        await PersistAsync(() => DeployLine($"{Timeout()} {Surge()}"), "rollback --timeout 45s", () => _release = _release.Corrected());
    }

    public async Task ActAsync()
    {
        string machineId = cluster.AnyMachine().Id;
        string unit = _random.Of("web@1", "web@2", "worker");
        switch (_random.Next(10))
        {
            case < 3:
                await DeployAsync();
                break;
            case < 6:
                await PersistAsync(() => $"drain {Timeout()} {Surge()} {machineId}", $"undrain {machineId}", MendServer);
                await TypeAsync($"undrain {machineId}");
                break;
            case 6:
                await PersistAsync(() => $"restart {Timeout()} {unit}", "status", MendServer);
                break;
            case 7:
                await PersistAsync(() => $"rebalance {Timeout()}", "status", MendServer);
                break;
            case 8:
                await TypeAsync(DeployLine(Timeout()));
                break;
            default:
                await SetSecretAsync(_random.Chance(25) ? SimulatedHost.BadValue : $"value{_written}");
                break;
        }
    }

    /// <summary>Returns true if a good release succeeds, with nothing else to clean up before.</summary>
    public async Task<bool> FinishAsync()
    {
        MendServer();
        _release = new(_release.Number + 1);
        await TypeAsync($"secret set --max-unavailable 2 key {Write(new() { ["key"] = "last" })}/key");
        return await TypeAsync(DeployLine(""));
    }

    private async Task PersistAsync(Func<string> line, string abort, Action correct)
    {
        for (int attempt = 0; attempt < MostAttempts && !await TypeAsync(line(), isImpatient: _random.Chance(15)); attempt++)
        {
            await cluster.PauseAsync(cluster.Seconds(0, 10));
            if (_random.Chance(20))
            {
                await TypeAsync(abort);
            }
            else if (_random.Chance(50))
            {
                correct();
            }
        }
    }

    private async Task<bool> TypeAsync(string line, bool isImpatient = false)
    {
        var command = new SimulatedFleetctl(cluster, line);
        await Task.WhenAny(command.Ended, cluster.PauseAsync(isImpatient ? cluster.Seconds(0, 20) : TimeSpan.FromMinutes(20)));
        if (!command.Ended.IsCompleted && !isImpatient)
        {
            cluster.Fail("ends", $"fleetctl {command.Line} does not end");
        }

        command.Kill();
        if (await command.Ended != 0)
        {
            return false;
        }

        check.OnSuccess(command.Line, _release);
        return true;
    }

    private void MendServer() => Array.ForEach(cluster.Machines, machine => machine.Downloads.IsServerAway = false);

    private string Timeout() => _random.Of("--timeout 8s", "--timeout 45s", "--timeout 45s", "--timeout 60s");

    private string Surge() => _random.Chance(25) ? "--surge" : "";

    private string DeployLine(string options)
    {
        cluster.Note($"{_release}".Replace('\n', ' '));
        return $"deploy {options} {Write(_release.Files())}";
    }

    private string Write(Dictionary<string, string> files)
    {
        string directory = Directory.CreateDirectory(Path.Combine(cluster.Directory, $"v{++_written}")).FullName;
        foreach (var (name, text) in files)
        {
            File.WriteAllText(Path.Combine(directory, name), text);
        }

        return directory;
    }
}
