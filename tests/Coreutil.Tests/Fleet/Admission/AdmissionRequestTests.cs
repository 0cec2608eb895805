using Coreutil.Fleet.Admission;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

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
}
