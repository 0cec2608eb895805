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

    [Theory]
    [InlineData("-p 5432:5432 db", "", "5432:5432")]
    [InlineData("--publish=90%i:80 db", "", "90%i:80")]
    [InlineData("-p ${PORT}:80 -p 5432:5432 db", "Port=auto", "5432:5432")]
    [InlineData("-p ${PORT}:80 db", "Port=auto", null)]
    [InlineData("-p 90%i:80 db", "Port=90%i", null)]
    [InlineData("-p ${COREOS_PRIVATE_IPV4}:81:80 -p [::1]:82:80 db", "", null)]
    [InlineData("db httpd -p 80", "", null)]
    [InlineData("--network host -p 81:80 db", "", null)]
    public void A_deployed_command_of_an_engine_names_the_address_too(string words, string settings, string? ports)
    {
        var job = Unit("db@1", $"[Service]\nExecStart=/usr/bin/docker run {words}\n[X-Fleet]\n{settings}\n");

        string? refusal = _cluster.Judge(ProposalKind.Deployment, job).Refusal;

        Assert.Equal(ports, refusal is null ? null : Regex.Match(refusal, @"-p 127\.0\.0\.1:(\S+)").Groups[1].Value);
        Assert.Null(_cluster.Judge(ProposalKind.Command, job).Refusal);
    }

    [Fact]
    public void A_further_flag_of_a_container_is_no_way_around()
    {
        Assert.Matches("write -p 127.0.0.1:81:80 ", Judge("PodmanArgs=-p 81:80"));
        Assert.Null(Judge("PodmanArgs=-p 127.0.0.1:81:80"));
    }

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
