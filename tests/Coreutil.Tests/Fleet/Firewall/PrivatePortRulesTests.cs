using Coreutil.Applets.Membership;
using Coreutil.Cluster.Checks;
using Coreutil.Cluster.Removal;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Net;
using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Tests.Fleet.Simulation;

namespace Coreutil.Tests.Fleet.Firewall;

// docs/reference/private-ports.md.
public sealed class PrivatePortRulesTests
{
    private static readonly PrivatePorts _on = new(IsOn: true, "10.1.0.0/16");
    private static readonly string _database = ScriptedFleet.Text("db", "Port=5432");

    [Fact]
    public void Only_a_machine_that_can_filter_gets_a_unit_with_a_port()
    {
        using var fleet = new ScriptedFleet();
        string file = fleet.Write("db.service", _database);
        fleet.Do(cancel => new RosterStore(fleet.Store, fleet.Paths).WriteAsync(_on, cancel));
        Restart(fleet.Machines[1], machine => machine.PortFilter = new("nft is missing"));

        var (exit, text) = fleet.Fleetctl($"deploy {file}");
        Assert.Equal(1, exit);
        Assert.Matches("no machine can keep its Port= private: .* it is not in the roster", text);

        Assert.Matches("'coreutil setup --private-ports=false'", fleet.Fleetctl($"start {file}").Text);

        Restart(fleet.Machines[1], machine => machine.PortFilter = new());
        fleet.Start(_database, "db");
        Restart(fleet.Machines[1], machine => machine.PortFilter = new("nft is missing"));
        Assert.Equal("", fleet.Running);
        Assert.Contains("it cannot keep Port= private: nft is missing", fleet.Fleetctl("why db").Text, StringComparison.Ordinal);

        Restart(fleet.Machines[1], machine => machine.PortFilter = new());
        Assert.Equal(fleet.Machines[1].Id, fleet.Registry.Jobs["db.service"].TargetMachine);

        void Restart(SimulatedMachine machine, Action<SimulatedMachine> change)
        {
            fleet.Do(machine.Kill);
            change(machine);
            fleet.Do(machine.Start);
            fleet.Pass(40);
        }
    }

    [Fact]
    public void Open_ports_change_neither_the_output_nor_the_exit_code_of_check()
    {
        var facts = FactsOf(new() { Id = "a", PublicIp = "203.0.113.1", PortFilter = new() }, hasChoice: false);
        CheckResult[] results = [new("disk", Level.Ok, "free"), .. PortRules.Check(facts, "setup")];
        using StringWriter output = new(), error = new();
        var context = new AppletContext
        {
            Out = output,
            Error = error,
            In = TextReader.Null,
            InvokedAs = "setup",
            ExecutablePath = "",
            Environment = [],
        };

        Assert.Equal(0, CheckCommand.Report(context, "setup", results, isJson: false));
        Assert.Equal("OK: no problem found\nok        disk        free\n", $"{output}");
        Assert.StartsWith("setup: warning: each Port= is open", $"{error}", StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("-p 5432", "5432", true, true)]
    [InlineData("-p ${OTHER}:5432", "5432", true, true)]
    [InlineData("-p 5432", "5432", false, false)]
    [InlineData("-p ${PORT}:5432", "5432", true, false)]
    [InlineData("-p ${PORT}:5432", "auto", true, false)]
    [InlineData("-p ${PORT}:5432 image -p 5432", "5432", true, false)]
    public void A_port_that_only_the_running_container_tells_is_refused_in_a_new_file(string flags, string port, bool isOn, bool isGap)
    {
        var facts = FactsOf(Native with { PublicIp = "10.0.0.1", HasPrivatePorts = isOn, PortFilter = new(Applied: _on.Mark) });
        string text = $"[Service]\nExecStart=/usr/bin/docker run --name db {flags} pg\n[X-Fleet]\nPort={port}\n";
        var job = Job.Planned("db.service", new(UnitText.HashOf(text), text), TargetState.Launched);
        var later = facts with { Registry = facts.Registry with { Jobs = facts.Registry.Jobs.Add(job.Name, job) } };

        var verdict = AdmissionRules.Judge(new(facts.Registry, [job]));

        Assert.Matches(isGap ? "no -p names" : "^$", verdict.Refusal ?? "");
        Assert.Null(AdmissionRules.Judge(new(later.Registry, [job])).Refusal);
        Assert.Equal(isGap, PortRules.Check(later, "setup").Any(result => result.IsAdvice));
    }

    [Fact]
    public void A_machine_is_named_if_it_would_stay_open_or_be_shut_out()
    {
        var machine = new MachineState { Id = "a", PublicIp = "10.0.0.1", IsNative = true, PortFilter = new() };

        Assert.Null(Judge(machine with { PortFilter = new(Source: "10.1.0.1") }));
        Assert.Matches("10.0.0.1 calls the others from 10.2.0.1", Judge(machine with { PortFilter = new(Source: "10.2.0.1") }));
        Assert.Matches("cannot filter: it runs fleet 1.0", Judge(machine with { IsNative = false }));
        Assert.Matches("does not answer", Judge(machine with { LeavesWith = [] }));

        static string? Judge(MachineState machine) => PortRules.FindProblem(PortRules.MachinesOf(FactsOf(machine)).Single(), _on);
    }

    [Theory]
    [InlineData("10.0.0.5", "10.0.0.5/32")]
    [InlineData("FD00::/64", "fd00::/64")]
    [InlineData("10.0.0.5/8", null)]
    [InlineData("10.0.0.0/33", null)]
    [InlineData("10.1", null)]
    [InlineData("010.0.0.1", null)]
    [InlineData("[::1]:80", null)]
    [InlineData("fe80::1%1", null)]
    [InlineData("10.0.0.1 }", null)]
    public void An_allowed_address_has_one_meaning(string text, string? network) =>
        Assert.Equal(network, PrivatePorts.ParseNetwork(text)?.ToString());

    [Theory]
    [InlineData(true, "docker0")]
    [InlineData(true, "br-0123456789ab")]
    [InlineData(true, "cni-podman1")]
    [InlineData(true, "shop", "veth1", "veth2")]
    [InlineData(false, "br-lan", "veth1", "eth0")]
    [InlineData(false, "eth0")]
    public void A_bridge_to_other_hosts_is_none_of_containers(bool expected, string name, params string[] links) =>
        Assert.Equal(expected, ContainerBridges.Is(name, links));

    private static MachineState Native => Fleets.Machine("a") with { IsNative = true };

    private static ClusterFacts FactsOf(MachineState machine, bool hasChoice = true) => new(
        new([new(machine.Id, machine.PublicIp, 2379, "")], isClosed: true) { PrivatePorts = machine.HasPrivatePorts ? _on : null },
        RegistrySnapshot.Empty with { Machines = RegistrySnapshot.Empty.Machines.Add(machine.Id, machine), HasPortChoice = hasChoice },
        Members: []);
}
