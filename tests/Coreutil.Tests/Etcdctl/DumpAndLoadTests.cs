using System.Buffers;
using System.Collections.Concurrent;
using System.IO.Pipelines;
using System.Text;
using Coreutil.Applets.Etcdctl;
using Coreutil.Applets.Etcdctl.Commands;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Tests.Etcd.Client;
using Coreutil.Tests.Etcd.Server;
using Coreutil.Tests.Fleet.Registry;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Etcdctl;

public sealed class DumpAndLoadTests
{
    private const string Checked = """
        {"dump":2,"authentication":false}
        {"key":"/a","value":"1"}
        {"key":"/b","value":"2"}
        {"end":true,"records":2}
        """;

    [Fact]
    public async Task Any_number_of_keys_is_loaded()
    {
        var keys = new FakeKeys();

        Assert.Equal(600, await LoadAsync(keys, string.Concat(Enumerable.Range(0, 600).Select(i => $"{{\"key\":\"/k{i}\",\"value\":\"{i}\"}}\n\n"))));

        Assert.All(Enumerable.Range(0, 600), i => Assert.Equal($"{i}", keys[$"/k{i}"]));
    }

    // A key before the record may have created the directory already. The keys after it must find the directory with its TTL.
    [Fact]
    public async Task A_directory_is_created_between_the_keys_before_and_after_it()
    {
        var keys = new ScriptedKeys().Answer("set", "/a", 1).Answer("set", "/d", 2).Answer("set", "/d/k", 3);

        await LoadAsync(keys, """
            {"key":"/a","value":"1"}
            {"key":"/d","dir":true,"ttl":60}
            {"key":"/d/k","value":"2","ttl":5}
            """);

        Assert.Equal(["set /a=1", "set /d= dir ttl=60", "set /d/k=2 ttl=5"], keys.Asked);
    }

    [Fact]
    public async Task An_existing_directory_gets_the_TTL()
    {
        var keys = new ScriptedKeys().Fail(new EtcdException(new EtcdError(EtcdErrorCode.NotFile, "/d", 1))).Answer("set", "/d", 2);

        await LoadAsync(keys, """{"key":"/d","dir":true,"ttl":60}""");

        Assert.Equal(["set /d= dir ttl=60", "set /d= dir ttl=60 prevExist=True"], keys.Asked);
    }

    [Fact]
    public async Task An_invalid_line_is_reported_with_its_number()
    {
        var failure = await Assert.ThrowsAsync<EtcdctlFailure>(() => LoadAsync(new FakeKeys(), "\n{\"key\":\"/a\",\"value\":\"1\"}\n\n{}\n"));

        Assert.Equal("etcdctl: line 4 has no key; nothing was loaded\n", failure.Message);
    }

    [Fact]
    public async Task A_dump_that_is_cut_at_any_character_writes_nothing()
    {
        for (int length = 0; length < Checked.Length; length++)
        {
            var keys = new FakeKeys();

            var failure = await Assert.ThrowsAsync<EtcdctlFailure>(() => LoadAsync(keys, Checked[..length]));

            Assert.EndsWith("; nothing was loaded\n", failure.Message, StringComparison.Ordinal);
            Assert.Empty(keys.History);
        }
    }

    [Theory]
    [InlineData(0, "line 3 ends a dump whose beginning is missing")]
    [InlineData(1, "line 3 ends a dump of 2 records, but 1 are there")]
    [InlineData(3, "the dump that begins at line 1 is cut off")]
    public async Task A_missing_line_is_noticed_even_if_a_whole_dump_follows(int missing, string complaint)
    {
        string rest = string.Join('\n', Checked.Split('\n').Where((_, number) => number != missing));

        var failure = await Assert.ThrowsAsync<EtcdctlFailure>(() => LoadAsync(new FakeKeys(), $"{rest}\n{Checked}"));

        Assert.Contains(complaint, failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Joined_dumps_are_loaded_also_as_an_editor_of_Windows_saves_them()
    {
        Assert.Equal(4, await LoadAsync(new FakeKeys(), $"\uFEFF{Checked}\n{Checked}\n".ReplaceLineEndings("\r\n")));
    }

    [Fact]
    public async Task Each_way_to_save_a_dump_loads_the_same_keys_from_a_file_and_from_a_pipe()
    {
        foreach (var (name, bytes) in SavedText.VariantsOf(Checked.Replace("\"1\"", "\"größe 🙂\"", StringComparison.Ordinal) + "\n"))
        {
            foreach (var dump in (Stream[])[new MemoryStream(bytes), PipeOf(bytes)])
            {
                var keys = new FakeKeys();

                await LoadAsync(new TreeWriter(keys, new SteppedTime()), dump);

                Assert.Equal((name, "größe 🙂", "2"), (name, keys["/a"], keys["/b"]));
            }
        }
    }

    [Fact]
    public async Task A_dump_in_UTF_16_without_a_mark_is_refused()
    {
        var writer = new TreeWriter(new FakeKeys(), new SteppedTime());

        var refusal = await Assert.ThrowsAsync<EtcdctlFailure>(() => LoadAsync(writer, PipeOf(Encoding.Unicode.GetBytes(Checked))));

        Assert.Contains("UTF-16 without a byte order mark", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_line_that_is_endless_or_not_UTF_8_is_refused_with_its_number()
    {
        var writer = new TreeWriter(new FakeKeys(), new SteppedTime());
        var latin = PipeOf(Encoding.Latin1.GetBytes("\n{\"key\":\"/a\",\"value\":\"größe\"}"));

        var endless = await Assert.ThrowsAsync<EtcdctlFailure>(() => LoadAsync(writer, File.OpenRead("/dev/zero")));
        var foreign = await Assert.ThrowsAsync<EtcdctlFailure>(() => LoadAsync(writer, latin));

        Assert.Equal("etcdctl: line 1 is longer than the limit of 256 MiB; nothing was loaded\n", endless.Message);
        Assert.Equal("etcdctl: line 2 is not UTF-8: save the dump as UTF-8; nothing was loaded\n", foreign.Message);
    }

    [Fact]
    public async Task A_directory_replaces_a_key_of_a_real_store_and_keeps_the_content_of_a_directory()
    {
        await using var member = new LoneMember();
        await member.StartAsync();
        await member.SetAsync("/key");
        await member.SetAsync("/directory/kept");

        await LoadAsync(member.Keys, "{\"key\":\"/key\",\"dir\":true}\n{\"key\":\"/directory\",\"dir\":true}");

        var root = await member.Keys.GetAsync("/", new(IsRecursive: true), TestContext.Current.CancellationToken);
        var records = TreeRecord.Of(root.Node).Select(record => (record.Key, record.IsDirectory));
        Assert.Equal([("/directory/kept", false), ("/key", true)], records.Order());
    }

    [Fact]
    public async Task A_misspelt_field_is_named()
    {
        using var input = new DumpReader(PipeOf("\n{\"key\":\"/a\",\"value\":\"1\",\"tll\":5}"u8.ToArray()));

        var dump = await DumpCheck.OfAsync(input, TestContext.Current.CancellationToken);

        Assert.StartsWith("line 2 has the field \"tll\", which has no effect", dump.Warnings[0], StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(Checked, "^$")]
    [InlineData(Checked + "\n{\"key\":\"/c\",\"value\":\"3\"}", "^the keys from line 5 on have no end mark[^\n]*$")]
    [InlineData("{\"key\":\"/lock\",\"value\":\"me\",\"ttl\":9}", "\nkeys with a ttl but no expiration: 1, such as \"/lock\"")]
    [InlineData("{\"key\":\"/lock\",\"value\":\"me\",\"ttl\":9,\"expiration\":\"2026-01-02T03:04:05Z\"}", "^the keys[^\n]*$")]
    public async Task What_a_dump_cannot_tell_is_named(string text, string warnings)
    {
        using var input = new DumpReader(PipeOf(Encoding.UTF8.GetBytes(text)));

        var dump = await DumpCheck.OfAsync(input, TestContext.Current.CancellationToken);

        Assert.Matches(warnings, string.Join('\n', dump.Warnings));
    }

    // The first write is the slowest, so it would win if the writes ran at the same time.
    [Fact]
    public async Task The_last_line_for_a_key_wins_however_the_key_is_spelt()
    {
        List<string> written = [];
        var keys = new FakeKeys
        {
            Writing = async (key, cancel) =>
            {
                await Task.Delay(key == "/d/k" ? 30 : 0, cancel);
                written.Add(key);
            },
        };
        string[] spellings = ["/d/k", "d/k", "/d//k", "/d/k/"];

        await LoadAsync(keys, string.Join('\n', spellings.Select(key => new TreeRecord(key, "v", null).ToJson())));

        Assert.Equal(spellings, written);
    }

    // The clock shows 03:04:05.
    [Fact]
    public async Task The_time_since_a_dump_counts_and_expired_keys_are_left_out()
    {
        var keys = new ScriptedKeys().Answer("set", "/d", 1).Answer("set", "/d/k", 2).Answer("set", "/e", 3);
        var writer = new TreeWriter(keys, new SteppedTime());

        await LoadAsync(writer, """
            {"key":"/lock","value":"me","ttl":60,"expiration":"2026-01-02T03:04:05Z"}
            {"key":"/d","dir":true,"ttl":90,"expiration":"2026-01-02T03:04:34.5Z"}
            {"key":"/d/k","value":"permanent"}
            {"key":"/gone","dir":true,"ttl":9,"expiration":"2026-01-02T03:00:00Z"}
            {"key":"/gone/deep/k","value":"permanent"}
            {"key":"/e","value":"by a clock that is ahead","ttl":7,"expiration":"2026-01-03T00:00:00Z"}
            """);

        Assert.Equal(["set /d= dir ttl=30", "set /d/k=permanent", "set /e=by a clock that is ahead ttl=7"], keys.Asked);
        Assert.Equal(["/gone", "/gone/deep/k", "/lock"], writer.Expired.Order(StringComparer.Ordinal));
    }

    [Fact]
    public async Task Large_values_and_the_entries_of_a_queue_are_written_one_at_a_time()
    {
        string large = new('x', (TreeWriter.BatchCharacters / 2) + 1);
        var entries = Enumerable.Range(300, 20).Select(number => new TreeRecord($"/q/{QueueEntry.NameOf((ulong)number)}", "v", null));
        TreeRecord[] records = [.. Enumerable.Range(0, 4).Select(number => new TreeRecord($"/large/{number}", large, null)), .. entries];
        var open = new ConcurrentDictionary<string, string>(StringComparer.Ordinal);
        var keys = new FakeKeys
        {
            Writing = async (key, cancel) =>
            {
                Assert.True(open.TryAdd(key.Split('/')[1], key), $"{key} is sent before the answer for its sibling");
                await Task.Delay(5, cancel);
                open.TryRemove(key.Split('/')[1], out _);
            },
        };

        Assert.Equal(24, await LoadAsync(keys, string.Join('\n', records.Select(record => record.ToJson()))));
    }

    [Fact]
    public async Task The_key_of_a_failed_write_is_known()
    {
        var writer = new TreeWriter(new FakeKeys { FailingKey = ("/b", new EtcdUnavailableException(["refused"])) }, new SteppedTime());

        await Assert.ThrowsAsync<EtcdUnavailableException>(() => LoadAsync(writer, Checked));

        Assert.Equal("/b", writer.FailedKey);
    }

    [Fact]
    public async Task Each_named_tree_is_dumped()
    {
        var keys = new ScriptedKeys().Answer("get", "/a", 1, "1").Answer("get", "/_hidden/b", 1, "2");
        using var output = new StringWriter { NewLine = "\n" };

        await DumpCommand.WriteAsync(keys, output, ["/a", "/_hidden"], progress: null, CancellationToken.None);

        Assert.Equal("{\"key\":\"/a\",\"value\":\"1\"}\n{\"key\":\"/_hidden/b\",\"value\":\"2\"}\n", output.ToString());
        Assert.Equal(["get /a recursive", "get /_hidden recursive"], keys.Asked);
    }

    private static Task<long> LoadAsync(IKeysApi keys, string text) => LoadAsync(new TreeWriter(keys, new SteppedTime()), text);

    private static Task<long> LoadAsync(TreeWriter writer, string text) => LoadAsync(writer, PipeOf(Encoding.UTF8.GetBytes(text)));

    private static Stream PipeOf(byte[] bytes) => PipeReader.Create(new ReadOnlySequence<byte>(bytes)).AsStream();

    /// <summary>The copy of a pipe moves to a file after some lines.</summary>
    private static async Task<long> LoadAsync(TreeWriter writer, Stream dump)
    {
        using var input = new DumpReader(dump, memoryLimit: 500);
        await LoadCommand.LoadAsync(writer, input, progress: null, CancellationToken.None).WaitAsync(TimeSpan.FromMinutes(1));
        return writer.Written;
    }
}
