using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Requests;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Fleet.Api;

// PUT /fleet/v1/units/NAME (fleet.md §3).
public sealed class UnitPutTests
{
    private static readonly ImmutableArray<UnitOption> _options = [new("Service", "ExecStart", "/bin/false")];

    [Theory]
    [InlineData("a.service", "b.service", "inactive", true, 400, "name in URL \"a.service\" differs from unit name in request body \"b.service\"")]
    [InlineData("a", null, "inactive", true, 400, "unit name must contain \".\"")]
    [InlineData("a.service", null, "bogus", true, 400, "invalid desired state \"bogus\": expect inactive, loaded or launched")]
    [InlineData("a.service", null, "loaded", false, 409, "unit does not exist and options field empty")]
    [InlineData("a@.service", null, "launched", true, 400, "cannot activate template \"a@.service\"")]
    public void An_invalid_unit_is_refused(string url, string? body, string state, bool hasOptions, int status, string message)
    {
        Assert.Null(UnitChange.Judge(url, new(body, state, hasOptions ? _options : []), RegistrySnapshot.Empty, out var refusal));
        Assert.Equal((status, message), (refusal!.Status, refusal.Message));
    }

    [Fact]
    public void A_template_is_accepted_if_it_should_not_run() =>
        Assert.Equal(
            TargetState.Inactive, UnitChange.Judge("a@.service", new(null, "inactive", _options), RegistrySnapshot.Empty, out _)?.Target);

    [Fact]
    public void A_new_unit_is_identified_by_the_hash_of_its_normalised_text()
    {
        var change = UnitChange.Judge("a.service", new(null, "loaded", _options), RegistrySnapshot.Empty, out _);

        Assert.Equal(new(new("1fa41b061074d257bdf3919173a792fc879013f5", "[Service]\nExecStart=/bin/false\n"), TargetState.Loaded), change);
    }

    [Fact]
    public void Identical_options_change_only_the_state_and_need_one()
    {
        var existing = UnitChange.Judge("a.service", new(null, "loaded", _options), RegistrySnapshot.Empty, out _)!;
        var job = Fleets.Job("a.service") with { Unit = existing.Unit! };
        var registry = RegistrySnapshot.Empty with { Jobs = RegistrySnapshot.Empty.Jobs.Add(job.Name, job) };

        Assert.Equal(new(null, TargetState.Launched), UnitChange.Judge("a.service", new(null, "launched", _options), registry, out _));
        Assert.Null(UnitChange.Judge("a.service", new(null, null, []), registry, out var refusal));
        Assert.Equal(new(409, "must provide DesiredState to update existing unit"), refusal);
    }
}
