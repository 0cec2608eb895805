using System.Collections.Immutable;
using Coreutil.Applets.Etcdctl;
using Coreutil.Applets.Etcdctl.Commands;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Tests.Etcd.Client;

namespace Coreutil.Tests.Etcdctl;

// dump and load convert a tree to lines of JSON and back. TTLs are kept.
public sealed class TreeRecordTests
{
    private readonly ScriptedKeys _keys = new();

    [Fact]
    public async Task A_dump_contains_every_key_and_the_directories_that_are_empty_or_have_a_TTL()
    {
        _keys.Answer(new KeyResponse(
            new KeyEvent("get", Directory("/", 0, Leaf("/a", "1"), Directory("/d", 0, Leaf("/d/x", "a\n\"é\"") with { TtlSeconds = 30 }), Directory("/e", 0), Directory("/t", 90, Leaf("/t/y", "")))),
            7));
        var output = new StringWriter { NewLine = "\n" };

        await DumpCommand.WriteAsync(_keys, output, ["/"], progress: null, CancellationToken.None);

        Assert.Equal(
            """
            {"key":"/a","value":"1"}
            {"key":"/d/x","value":"a\n\"é\"","ttl":30}
            {"key":"/e","dir":true}
            {"key":"/t","dir":true,"ttl":90}
            {"key":"/t/y","value":""}

            """,
            output.ToString());
    }

    [Fact]
    public void A_key_in_its_last_moment_does_not_become_permanent()
    {
        var overdue = Leaf("/lock", "me") with { TtlSeconds = 0, Expiration = DateTimeOffset.UnixEpoch };

        Assert.Equal(TimeSpan.FromSeconds(1), Assert.Single(TreeRecord.Of(overdue)).Ttl);
    }

    [Fact]
    public void A_record_can_be_parsed_from_its_text()
    {
        foreach (var record in (TreeRecord[])[new("/a", "v\n", TimeSpan.FromSeconds(9)), new("/d", null, null), new("/e", "", null), new("/\udcff", "a\udcfe\0", null)])
        {
            Assert.Equal(record, TreeRecord.ParseLine(record.ToJson(), 1));
        }
    }

    [Theory]
    [InlineData("nonsense", "line 3 is no JSON")]
    [InlineData("[]", "line 3 has no key")]
    [InlineData("""{"key":"/a"}""", "line 3 must have either a value or")]
    [InlineData("""{"key":"/a","value":"v","dir":true}""", "line 3 must have either a value or")]
    [InlineData("""{"key":"/a","value":"v","ttl":-1}""", "line 3 has a ttl")]
    [InlineData("""{"key":"/a","value":"v","ttl":1,"expiration":"soon"}""", "line 3 has an expiration")]
    [InlineData("""{"dump":3}""", "line 3 begins a dump of format 3, and this release reads 2")]
    public void An_invalid_line_is_reported(string line, string complaint)
    {
        Assert.StartsWith(complaint, Assert.Throws<FormatException>(() => TreeRecord.ParseLine(line, 3)).Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_load_creates_a_directory_before_the_keys_after_it_and_sets_the_TTL_of_an_existing_one()
    {
        _keys.Answer("set", "/a", 1)
            .Fail(new EtcdException(new(EtcdErrorCode.NotFile, "/t", 2)))
            .Answer("update", "/t", 3, isDirectory: true)
            .Answer("set", "/t/y", 4);
        using var input = new DumpReader(new MemoryStream("""
            {"key":"/a","value":"1"}

            {"key":"/t","dir":true,"ttl":90}
            {"key":"/t/y","value":"","ttl":5}
            """u8.ToArray()));
        var writer = new TreeWriter(_keys, TimeProvider.System);

        await LoadCommand.LoadAsync(writer, input, progress: null, CancellationToken.None);

        Assert.Equal(3, writer.Written);
        Assert.Equal(["set /a=1", "set /t= dir ttl=90", "set /t= dir ttl=90 prevExist=True", "set /t/y= ttl=5"], _keys.Asked);
    }

    private static KeyNode Leaf(string key, string value) => new() { Key = key, Value = value };

    private static KeyNode Directory(string key, long ttl, params ImmutableArray<KeyNode> nodes) => new() { Key = key, IsDirectory = true, TtlSeconds = ttl, Nodes = nodes };
}
