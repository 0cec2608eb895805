using System.Text.RegularExpressions;
using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using static Coreutil.Tests.Fleet.SketchedCluster;

namespace Coreutil.Tests.Fleet.Firewall;

// docs/reference/private-ports.md, "Published ports".
public sealed class PublishedPortTests
{
    private const string Bare = "PublishPort=5432:5432";

    private readonly SketchedCluster _cluster = new();

    [Theory]
    [InlineData("5432:5432", "5432:5432")]
    [InlineData("5432", ":5432")]
    [InlineData("53:53/udp", "53:53/udp")]
    [InlineData(":81:80", "81:80")]
    [InlineData("::80", ":80")]
    [InlineData("90%i:80", "90%i:80")]
    [InlineData("${OUTER}:80", "${OUTER}:80")]
    public void A_port_without_an_address_is_refused_with_two_lines_that_work(string value, string ports)
    {
        string refusal = Judge($"PublishPort={value}") ?? "";

        string[] lines = [.. Regex.Matches(refusal, @"PublishPort=\S+").Skip(1).Select(line => line.Value)];
        Assert.Equal([$"PublishPort=127.0.0.1:{ports}", $"PublishPort=0.0.0.0:{ports}"], lines);
        Assert.All(lines, line => Assert.Null(Judge(line)));
    }

    [Theory]
    [InlineData("[::]:53:53/udp")]
    [InlineData("10.0.0.1::80")]
    [InlineData("${ADDRESS}:80:80")]
    public void Any_address_is_enough(string value) => Assert.Null(Judge($"PublishPort={value}"));

    [Fact]
    public void A_start_is_refused_like_a_deployment() =>
        Assert.NotNull(_cluster.Judge(ProposalKind.Command, Unit("db", Container(Bare))).Refusal);

    [Fact]
    public void A_stored_file_scales_until_it_changes()
    {
        _cluster.Run("db@1", Container("PublishPort=90%i:80"));

        Assert.Null(_cluster.Judge(ProposalKind.Command, Unit("db@2", Container("PublishPort=90%i:80"))).Refusal);
        Assert.Matches("open to everybody", Judge("PublishPort=90%i:80\nRunInit=true"));
    }

    [Fact]
    public void A_stored_file_takes_a_new_secret()
    {
        var job = Unit("db", Container($"{Bare}\nSecret=key"));
        _cluster.SetSecret("key", "bbbbbbbb", "aaaaaaaa");
        var (old, next) = (Pin("aaaaaaaa"), Pin("bbbbbbbb"));
        _cluster.Set(old);

        Assert.NotEqual(old.Unit.Text, next.Unit.Text);
        Assert.Null(_cluster.Judge(ProposalKind.Deployment, next).Refusal);

        Job Pin(string version) => job.With(SecretPins.Apply(job.Name, job.Unit, name => new(name, version)));
    }

    [Fact]
    public void A_rollback_brings_a_file_without_an_address_back()
    {
        _cluster.Run("db", Container("PublishPort=0.0.0.0:5432:5432"));
        var proposal = new Proposal(_cluster.Registry, [Unit("db", Container(Bare))]) { Kind = ProposalKind.Deployment };

        Assert.NotNull(AdmissionRules.Judge(proposal).Refusal);
        Assert.Null(AdmissionRules.Judge(proposal with { IsRollback = true }).Refusal);
    }

    private string? Judge(string lines) => _cluster.Judge(ProposalKind.Deployment, Unit("db@1", Container(lines))).Refusal;
}
