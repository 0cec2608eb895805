using Coreutil.Cluster.Checks;
using Coreutil.Core.ServiceManager;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Firewall;
using Coreutil.Fleet.Jobs;
using Coreutil.Tests.Fleet.Quadlets;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Fleet;

// Scripts take the place of nft, podman and firewall-cmd. These tests run alone, because they replace the PATH of the process.
[CollectionDefinition(nameof(HostProgramTests), DisableParallelization = true)]
[Collection(nameof(HostProgramTests))]
public sealed class HostProgramTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("programs").FullName;
    private readonly string? _path = Environment.GetEnvironmentVariable("PATH");
    private readonly ApplicationSettings _unit = ApplicationSettings.Read("web.service", EngineCommands.Stored("Network=n")).Settings;
    private readonly SteppedTime _time = new();
    private readonly MachineImages _images;

    public HostProgramTests()
    {
        var engine = new MachineEngine(new() { StateDirectory = _directory, ContainerEngine = "podman" });
        _images = new(engine, null!, new(_time), _directory, null!)
        {
            MachineId = "m1",
            Volumes = null!,
            Damage = new(_directory, "boot"),
        };
        Environment.SetEnvironmentVariable("PATH", _directory);
    }

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private string Calls => File.ReadAllText($"{_directory}/calls");

    public void Dispose()
    {
        Environment.SetEnvironmentVariable("PATH", _path);
        Directory.Delete(_directory, recursive: true);
    }

    [Theory]
    [InlineData("echo \"stdin:1: Error: no $line\" >&2; exit 1", "nft says \"no rule\"")]
    [InlineData("exit 3", "exit code 3")]
    public async Task A_failure_of_nft_is_an_error_with_its_reason(string script, string reason)
    {
        Install("nft", $"read line; {script}");

        var failure = await Assert.ThrowsAsync<IOException>(() => new Nft().RunAsync("rule\n", isTrial: true, Cancel));

        Assert.Matches(reason, failure.Message);
        Assert.Equal("--check --file -\n", Calls);
    }

    [Fact]
    public async Task A_script_that_is_no_trial_is_applied_and_its_output_returned()
    {
        Install("nft", "read line; echo got $line");

        Assert.Equal("got rule\n", await new Nft().RunAsync("rule\n", isTrial: false, Cancel));
        Assert.Equal("--file -\n", Calls);
    }

    [Fact]
    public async Task No_child_inherits_the_variables_of_the_watchdog()
    {
        Environment.SetEnvironmentVariable("WATCHDOG_USEC", "1000000");
        Install("nft", "echo limit=$WATCHDOG_USEC");

        await using var watchdog = Watchdog.Start(_ => null, _time);

        Assert.Equal("limit=\n", await new Nft().RunAsync("", isTrial: false, Cancel));
    }

    [Fact]
    public async Task A_failure_of_the_engine_is_no_missing_image()
    {
        Install("podman", "[ $1 = network ] || { echo database is locked >&2; exit 125; }");

        var failure = await Assert.ThrowsAsync<EngineException>(() => _images.ProvideAsync(_unit, Cancel));

        Assert.Equal("Podman says \"database is locked\"", failure.Message);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task An_old_image_and_network_stay_if_a_unit_has_just_found_them(bool isFound)
    {
        string facts = $$"""[{"Architecture": "{{MachineEngine.Processor}}"}]""";
        Install("podman", $"case $1 in images) echo {_unit.Image!.OwnTag};; network) echo n;; image) echo '{facts}';; esac");
        var care = new EngineCare(_images, "m1", _time, NullLogger.Instance);
        await care.PassAsync(_images.Engine.Use(), Cancel);
        _time.Advance(TimeSpan.FromDays(8));
        if (isFound)
        {
            await _images.ProvideAsync(_unit, Cancel);
        }

        await care.PassAsync(_images.Engine.Use(), Cancel);

        Assert.Equal(!isFound, Calls.Contains("rmi ", StringComparison.Ordinal));
        Assert.Equal(!isFound, Calls.Contains("network rm n", StringComparison.Ordinal));
    }

    // firewall-cmd(1): a query exits with 1 for "no", and with 252 if firewalld does not run.
    [Theory]
    [InlineData(80, "exit 1", true)]
    [InlineData(80, "exit 252", false)]
    [InlineData(80, "test $2 = --query-port=80/tcp", false)]
    [InlineData(80, "test $2 = --query-service=http", false)]
    [InlineData(443, "test $2 = --query-service=https", false)]
    [InlineData(8080, "test $2 = --query-service=http", true)]
    public async Task A_port_that_firewalld_closes_gets_advice(int port, string script, bool isClosed)
    {
        Install("firewall-cmd", script);

        var results = await HostTrials.AskFirewalldAsync(port, Cancel);

        Assert.Equal(isClosed ? [true] : [], results.Select(result => result.IsAdvice));
        Assert.All(results, result => Assert.Matches($"--add-port={port}/tcp", result.Text));
    }

    private void Install(string program, string script)
    {
        File.WriteAllText($"{_directory}/{program}", $"#!/bin/sh\necho \"$*\" >>{_directory}/calls\n{script}\n");
        File.SetUnixFileMode($"{_directory}/{program}", Disk.Private);
    }
}
