using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Admission.Rules;
using Coreutil.Fleet.Alerts;
using Coreutil.Fleet.Api.Server;
using Coreutil.Fleet.Failover;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Uploads;

namespace Coreutil.Tests.Fleet.Copies;

// docs/reference/copies.md, "The only copy" and "Who gets a copy".
public sealed class OnlyCopiesTests
{
    private const string Lack = "m1 has the only copy of the image images.invalid/any:latest";

    private static readonly string _sum = new('c', 64);
    private readonly SketchedCluster _cluster = new();
    private readonly Job _web;

    public OnlyCopiesTests()
    {
        _cluster.ChangeMachines("m1 m2 m3", machine => machine with { IsMember = true, Architecture = "amd64" });
        _web = _cluster.Run("web", SketchedCluster.Container(""), app: "shop");
    }

    private string? Alert => AlertRules.Find(new(_cluster.Registry, new([], [], []), DateTimeOffset.UnixEpoch, new(), Known: []))
        .SingleOrDefault(fault => fault.Alert.Name == AlertKind.UnitHasOnlyCopy.Name)?.Alert.Cause;

    private Outage Forecast => new LossForecast(_cluster.Registry, EtcdHealth.Unchecked).OfLoss("m1", TimeSpan.FromSeconds(40)).Single();

    private OriginCopy Copy => new(Origin.KeyOf(_web.Application.Image!), "m3", [_sum], Architecture: "amd64");

    [Fact]
    public void The_forecast_and_the_alert_name_the_machine_and_the_reason_until_another_member_has_a_copy()
    {
        Keep(Copy with { Files = [], Failure = "no room" });
        Keep(Copy with { Machine = "m1" });
        Assert.Equal($"web.service needs its registry or server for a failover, because {Lack} (on m3, no room)", Alert);
        Assert.Equal($"it moves to m2, but {Lack} (on m3, no room)", Forecast.Cause);
        Assert.Equal("about 40s and its start, if its registry or server answers", Forecast.Duration);

        Keep(Copy);
        Assert.Equal((null, "it moves to m2"), (Alert, Forecast.Cause));

        _cluster.Lose("m3");
        Assert.Contains(Lack, Alert, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("arm64", "shop", true)]
    [InlineData("amd64", "blog", true)]
    [InlineData("amd64", "shop", false)]
    public void A_copy_counts_only_if_the_next_machine_can_use_it(string architecture, string apps, bool isOnly)
    {
        _cluster.ChangeMachines("m2", machine => machine with { Architecture = architecture, IsMember = false, Grant = new("", apps) });
        _cluster.ChangeMachines("m3", machine => machine with { ContainerEngine = null });
        Keep(Copy);

        Assert.Equal((isOnly, isOnly), (Alert is not null, Forecast.Cause.Contains(Lack, StringComparison.Ordinal)));
    }

    [Theory]
    [InlineData("m1", true)]
    [InlineData("m2", false)]
    public void Another_unit_with_the_image_counts_only_on_another_machine(string machine, bool isOnly)
    {
        _cluster.Run("twin", SketchedCluster.Container("", $"MachineID={machine}"), on: machine);

        Assert.Equal(isOnly, Alert is not null);
    }

    [Fact]
    public void A_unit_that_fits_no_other_machine_has_no_alert()
    {
        _cluster.Run("web", SketchedCluster.Container("", "MachineMetadata=name=m1"));

        Assert.Null(Alert);
    }

    [Theory]
    [InlineData("m2 m3", null)]
    [InlineData("m1 m2 m3", "only the members of 'coreutil setup' or 'coreutil node' keep copies)")]
    public void The_only_member_has_no_alert_but_a_cluster_without_members_has(string others, string? reason)
    {
        _cluster.ChangeMachines(others, machine => machine with { IsMember = false });

        Assert.Equal(reason, Alert?.Split('(')[^1]);
    }

    [Theory]
    [InlineData("m1", null, true)]
    [InlineData("m1", "shop", true)]
    [InlineData("m1", "blog", false)]
    [InlineData("m2", null, false)]
    public void A_worker_gets_only_the_copies_of_its_own_units_whose_application_its_token_names(string worker, string? apps, bool gets)
    {
        _cluster.ChangeMachines(worker, machine => machine with { IsMember = false, Grant = apps is null ? null : new("", apps) });
        Keep(Copy);
        Keep(Copy with { Origin = "other", Files = [new('d', 64)] });

        Assert.Equal(gets ? [_sum] : [], MachineNeeds.FilesOf(worker, _cluster.Registry));
    }

    [Theory]
    [InlineData(true, "present", false)]
    [InlineData(true, "failed", true)]
    [InlineData(true, "lost", true)]
    [InlineData(false, "present", true)]
    public void Only_a_rollback_to_a_present_copy_needs_no_secret_for_its_login(bool isRollback, string copy, bool isRefused)
    {
        Keep(copy == "failed" ? Copy with { Files = [], Failure = "no room" } : Copy);
        if (copy == "lost")
        {
            _cluster.Lose(Copy.Machine);
        }

        var old = SketchedCluster.Unit("web", SketchedCluster.Container("", "ImageLogin=removed"), app: "shop");
        var proposal = new Proposal(_cluster.Registry, [old]) { Kind = ProposalKind.Deployment, App = "shop", IsRollback = isRollback };

        Assert.Equal(isRefused, new MissingSecretRule().Find(Outcome.After(proposal)).Any());
    }

    [Fact]
    public void A_record_that_names_a_path_counts_as_missing() =>
        Assert.Null(OperationJson.ReadCopy("""{ "origin": "o", "machine": "m1", "files": ["../key.pem"] }"""));

    private void Keep(OriginCopy copy) =>
        _cluster.Registry = _cluster.Registry with { Copies = _cluster.Registry.Copies.SetItem($"{copy.Origin},{copy.Machine}", copy) };
}
