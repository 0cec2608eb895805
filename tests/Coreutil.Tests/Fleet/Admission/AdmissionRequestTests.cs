using Coreutil.Fleet.Admission;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;
using static Coreutil.Tests.Fleet.SketchedCluster;

namespace Coreutil.Tests.Fleet.Admission;

// docs/reference/fleet-api.md, POST /x-admission.
public sealed class AdmissionRequestTests
{
    private readonly SketchedCluster _cluster = new();

    [Fact]
    public void A_malformed_request_is_refused()
    {
        AdmissionRequest[] requests =
            [new() { Units = [null!] }, new() { Files = [null!] }, new() { Remove = [null!] }, new() { DesiredState = "running" }];

        Assert.All(requests, request => Assert.NotNull(request.Judge(_cluster.Registry).Refusal));
    }

    [Fact]
    public void A_unit_without_a_valid_name_or_file_is_left_to_its_creation()
    {
        var request = new AdmissionRequest { Units = ["a b", "c.service"], Files = [new("a b", Text("v")), new("c.service")] };

        Assert.Null(request.Judge(_cluster.Registry).Refusal);
    }

    [Theory]
    [InlineData("launched", Ruling.Refused)]
    [InlineData("loaded", Ruling.Accepted)]
    [InlineData(null, Ruling.Accepted)]
    public void A_new_file_counts_only_if_the_command_can_replace_the_unit(string? state, Ruling expected)
    {
        _cluster.Run("a", Text("v"));
        _cluster.Run("b", Text("v", "Port=8000"));
        var request = new AdmissionRequest
        {
            Units = ["a.service"],
            Files = [new("a.service", Text("v", "Port=8000"))],
            DesiredState = state,
            IsReplacing = true,
        };

        Assert.Equal(expected, request.Judge(_cluster.Registry).About("collides"));
    }

    [Theory]
    [InlineData("a@1.service", "a@.service", true, Ruling.Refused)]
    [InlineData("a@1.service", "a@1.service", false, Ruling.Accepted)]
    [InlineData("a@2.service", "a@2.service", false, Ruling.Refused)]
    [InlineData("a@2.service", "a@.service", false, Ruling.Accepted)]
    [InlineData("c@1.service", "c@.service", false, Ruling.Refused)]
    public void An_instance_is_judged_with_the_file_that_it_would_get(string unit, string file, bool isReplacing, Ruling expected)
    {
        _cluster.Submit("a@", Text("v"));
        _cluster.Submit("a@1", Text("v"));
        _cluster.Run("b", Text("v", "Port=8000"));
        var request = new AdmissionRequest { Units = [unit], Files = [new(file, Text("v", "Port=8000"))], IsReplacing = isReplacing };

        Assert.Equal(expected, request.Judge(_cluster.Registry).About("collides"));
    }

    [Theory]
    [InlineData("launched", Ruling.Refused)]
    [InlineData(null, Ruling.Accepted)]
    public void A_stored_unit_is_judged_in_its_new_state(string? state, Ruling expected)
    {
        _cluster.ChangeMachines("m1 m2 m3", machine => machine with { Ingress = new(80, 443, HasAcme: false) });
        _cluster.Submit("web", Container("PublishPort=80:80"));
        var request = new AdmissionRequest { Units = ["web.service"], DesiredState = state };

        Assert.Equal(expected, request.Judge(_cluster.Registry).About("collides"));
    }
}
