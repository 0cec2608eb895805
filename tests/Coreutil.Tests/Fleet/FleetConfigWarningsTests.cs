using System.Text.Json;
using Coreutil.Core.Files;
using Coreutil.Fleet.Settings;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Fleet;

// fleetd(8), OPTIONS: a configuration that upstream fleet accepts starts, with warnings.
public sealed class FleetConfigWarningsTests
{
    private const string BothPairs = "metadata=region=eu,disk=ssd";

    private static readonly Dictionary<string, string> _none = [];

    private static readonly string[] _cleanLines =
    [
        "# a comment", "", "[fleet]", "agent_ttl=\"50s\"", "metadata=\"region=eu, rack=row 1,\"", "public_ip=fe80::1", "machine_id=n1",
        "etcd_servers=[\"http://a:1\", \"http://b:2\"]", "etcd_password='a #$b\"'", "state_dir=/srv/my fleet", "fence = true",
    ];

    [Theory]
    [InlineData("agent-ttl=50s", "agent_ttl=")]
    [InlineData("Metadata=a=b", "metadata=")]
    [InlineData("metdata=a=b", "metadata=")]
    [InlineData("export FLEET_METADATA=a=b", "metadata=")]
    [InlineData("metadata: a=b", "a colon sets no option, so this line has no effect: write metadata=")]
    [InlineData("--leave-running=true", "leave_running=")]
    [InlineData("metadata=\"region=eu,disk=ssd\" # fast", "metadata=\"region=eu,disk=ssd\"")]
    [InlineData("metadata=[\"region=eu\",\"disk=ssd\"]", BothPairs)]
    [InlineData("metadata=\"region=eu\",\"disk=ssd\"", BothPairs)]
    [InlineData("metadata=region=eu disk=ssd", BothPairs)]
    [InlineData("metadata=region=eu;disk=ssd", BothPairs)]
    [InlineData("metadata=region:eu", "metadata=region=eu")]
    [InlineData("metadata=disk=ssd,hdd", "metadata=key=value,key=value")]
    [InlineData("metadata=disk=ssd,disk=hdd", "use another key for the others")]
    [InlineData("public_ip=127.0.0.2 # eth1", "public_ip=127.0.0.2")]
    [InlineData("public_ip=$private_ipv4", "the value itself")]
    [InlineData("public_ip=10.0.0.1/24", "without a prefix length")]
    [InlineData("public_ip=127.0.0.7:80", "public_ip=127.0.0.7")]
    [InlineData("machine_id=abc ; n1", "machine_id=abc")]
    [InlineData("etcd_cafile=\"/a.pem", "etcd_cafile=/a.pem")]
    [InlineData("etcd_servers=http://a:1/ http://b:2/", "commas between them")]
    [InlineData("fence=true\nfence=false", "write the option once")]
    [InlineData("# a\rfence=true", "save the file with LF")]
    public void A_misleading_line_is_named_with_its_right_form(string line, string ending)
    {
        string warning = Assert.Single(Find($"verbosity=0\n{line}\n", _none));

        Assert.StartsWith("fleet.conf:2: ", warning, StringComparison.Ordinal);
        Assert.EndsWith(ending, warning, StringComparison.Ordinal);
    }

    [Fact]
    public void A_misleading_line_keeps_its_value()
    {
        var config = Read("agent-ttl=50s\nmetadata=\"region=eu,disk=ssd\" # fast\npublic_ip=127.0.0.2 # eth1\n");

        Assert.Equal((30, "127.0.0.2 # eth1"), (config.AgentTtl.TotalSeconds, config.PublicIp));
        Assert.Equal([new("\"region", "eu"), new("disk", "ssd\" # fast")], config.Metadata);
    }

    [Theory]
    [InlineData("FLEET_METDATA", "a=b", "unknown variable \"FLEET_METDATA\" has no effect: write FLEET_METADATA")]
    [InlineData("FLEET_PUBLIC_IP", "\"10.0.0.1\"", "FLEET_PUBLIC_IP: the quotes are a part of the value: write FLEET_PUBLIC_IP=10.0.0.1")]
    [InlineData("FLEET_METADATA", "a:b", "FLEET_METADATA: \"a:b\" is no key=value, so it has no effect: write FLEET_METADATA=a=b")]
    public void A_misleading_variable_is_named(string name, string value, string warning) =>
        Assert.Equal([warning], Find("", new() { [name] = value, ["FLEETCTL_TUNNEL"] = "a", ["FLEET_FENCE"] = "true" }));

    [Theory]
    [InlineData("etcd_password=secret # note")]
    [InlineData("etcd-password=secret")]
    [InlineData("etcd_password: secret=")]
    [InlineData("etcd_servers=http://u:secret@a:1/ # note")]
    public void A_warning_shows_no_password(string line) =>
        Assert.DoesNotContain("secret", Assert.Single(Find(line, _none)), StringComparison.Ordinal);

    [Fact]
    public void A_clean_file_and_its_variants_give_the_same_values_and_no_warning()
    {
        for (int seed = 0; seed < 10; seed++)
        {
            var random = new Random(seed);
            string clean = $"verbosity=1\n{string.Join('\n', _cleanLines.OrderBy(_ => random.Next()).Skip(seed))}\n";
            foreach (var (name, bytes) in SavedText.VariantsOf(clean))
            {
                string text = TextFile.Decode(bytes, name).Text;

                Assert.Equal(JsonSerializer.Serialize(Read(clean)), JsonSerializer.Serialize(Read(text)));
                Assert.Empty(Find(text, _none));
            }
        }
    }

    [Fact]
    public void A_URL_in_metadata_gets_no_warning() => Assert.Empty(Find("metadata=url=http://x/?a=1&b=2,disk=ssd", _none));

    [Theory]
    [InlineData("agent_ttl=\"30s\" # c")]
    [InlineData("etcd_servers=[\"http://a:1\"] # c")]
    public void A_refusal_names_the_comment(string line) =>
        Assert.Contains("a comment needs a line", Assert.Throws<FleetStartException>(() => Read(line)).Message, StringComparison.Ordinal);

    private static FleetConfig Read(string file) => FleetConfigReader.Read(file, "fleet.conf", _ => null, _none);

    private static string[] Find(string file, Dictionary<string, string> environment)
    {
        FleetConfigReader.Read(file, "fleet.conf", environment.GetValueOrDefault, _none);
        return [.. FleetConfigWarnings.Find(file, "fleet.conf", environment, _none)];
    }
}
