using System.Text;
using Coreutil.Core.Go;
using Coreutil.Etcd.Api;

namespace Coreutil.Tests.Etcd.Api;

/// <summary>etcd.md §1.4: the order of fields, omitted fields, and Go's escapes.</summary>
public sealed class EtcdJsonTests
{
    [Theory]
    [InlineData("<a>&\"\\/", """\u003ca\u003e\u0026\"\\/""")]
    [InlineData("\n\r\t\u0001\u007f", """\n\r\t\u0001""" + "\u007f")]
    [InlineData("\u2028\u2029", """\u2028\u2029""")]
    [InlineData("grün 漢 😀 \ufffd", "grün 漢 😀 \ufffd")]
    public void Text_is_escaped_as_in_Go(string value, string escaped)
    {
        string json = Text(EtcdJson.WriteEvent(new KeyEvent("set", new KeyNode { Key = "/a", Value = value, ModifiedIndex = 1, CreatedIndex = 1 })));
        Assert.Equal($$$"""{"action":"set","node":{"key":"/a","value":"{{{escaped}}}","modifiedIndex":1,"createdIndex":1}}""" + "\n", json);
    }

    [Fact]
    public void The_fast_search_finds_each_character_that_needs_an_escape() => Assert.All(Enumerable.Range(0, 256), code =>
        Assert.Equal(GoJsonEncoder.Instance.WillEncode(code) ? 1 : -1, GoJsonEncoder.Instance.FindFirstCharacterToEncodeUtf8(Encoding.UTF8.GetBytes($"a{(char)code}"))));

    [Fact]
    public void Bytes_that_are_not_UTF8_are_kept_and_printed_as_replacement_characters()
    {
        byte[] bytes = [(byte)'a', 0xff, 0xc3, (byte)'b', 0xf0, 0x9f, 0x98, 0x80];
        string text = RawText.Decode(bytes);

        Assert.Equal(bytes, RawText.Encode(text));
        Assert.Contains("\"value\":\"a\\ufffd\\ufffdb😀\"", Text(EtcdJson.WriteEvent(new KeyEvent("get", new KeyNode { Key = "/a", Value = text }))), StringComparison.Ordinal);
    }

    [Fact]
    public void An_event_can_be_parsed_from_its_JSON()
    {
        var file = new KeyNode
        {
            Key = "/d/a",
            Value = "",
            TtlSeconds = 5,
            Expiration = new DateTimeOffset(2026, 11, 23, 1, 2, 3, 450, TimeSpan.Zero),
            ModifiedIndex = 7,
            CreatedIndex = 6,
        };
        string json = Text(EtcdJson.WriteEvent(new KeyEvent("get", new KeyNode { Key = "/d", IsDirectory = true, Nodes = [file], ModifiedIndex = 6, CreatedIndex = 6 }, file)));
        const string File = """{"key":"/d/a","value":"","expiration":"2026-11-23T01:02:03.45Z","ttl":5,"modifiedIndex":7,"createdIndex":6}""";
        Assert.Equal($$"""{"action":"get","node":{"key":"/d","dir":true,"nodes":[{{File}}],"modifiedIndex":6,"createdIndex":6},"prevNode":{{File}}}""" + "\n", json);

        var read = EtcdJson.ReadEvent(Encoding.UTF8.GetBytes(json));

        Assert.Equal(file, read.PrevNode! with { Nodes = file.Nodes });
        Assert.Equal("/d/a", Assert.Single(read.Node.Nodes).Key);
    }

    [Fact]
    public void Unknown_fields_and_fields_of_the_wrong_type_are_ignored()
    {
        var read = EtcdJson.ReadEvent(
            """{"x":{"node":{"key":"/no"}},"node":{"key":[1],"ttl":1.5,"dir":false,"nodes":[1,[{}],{"key":"/a","value":null}],"modifiedIndex":-1,"createdIndex":3},"prevNode":7,"action":"get"}"""u8);

        Assert.Equal(("get", null), (read.Action, read.PrevNode));
        Assert.Equal(new KeyNode { Key = "", CreatedIndex = 3, Nodes = read.Node.Nodes }, read.Node);
        Assert.Equal(new KeyNode { Key = "/a" }, Assert.Single(read.Node.Nodes));
    }

    // The programs catch only this exception when they read an answer.
    [Theory]
    [InlineData("")]
    [InlineData("[]")]
    [InlineData("""{"action":"get"}""")]
    [InlineData("""{"action":1,"node":{}}""")]
    [InlineData("""{"action":"get","node":{"nodes":[{}""")]
    [InlineData("""{"action":"get","node":{}""")]
    [InlineData("""{"action":"get","node":{"value":"\ud800"}}""")]
    public void Other_text_is_no_event(string json) => Assert.ThrowsAny<System.Text.Json.JsonException>(() => EtcdJson.ReadEvent(Encoding.UTF8.GetBytes(json)));

    // Keys are escaped as characters, and values as bytes.
    [Fact]
    public void A_value_has_the_same_escapes_as_a_key_and_is_read_unchanged()
    {
        string[] parts = ["a", "\"", "\\", "\n", "\r", "\t", "\0", "<", "\u007f", "é", "\u2028", "😀"];
        var random = new Random(1);
        for (int round = 0; round < 2000; round++)
        {
            string text = string.Concat(random.GetItems(parts.AsSpan(0, random.Next(1, parts.Length + 1)), random.Next(1, 40)));
            byte[] json = EtcdJson.WriteEvent(new KeyEvent("get", new KeyNode { Key = text, Value = text }));

            string[] fields = Text(json)["""{"action":"get","node":{"key":""".Length..^"}}\n".Length].Split(",\"value\":");
            Assert.Equal(fields[0], fields[1]);
            Assert.Equal(text, EtcdJson.ReadEvent(json).Node.Value);
        }
    }

    [Fact]
    public void Only_the_JSON_of_an_error_is_parsed_as_an_error()
    {
        var error = new EtcdError(EtcdErrorCode.KeyNotFound, "/a", 7);
        byte[] json = EtcdJson.WriteError(error);
        Assert.Equal("""{"errorCode":100,"message":"Key not found","cause":"/a","index":7}""" + "\n", Text(json));
        Assert.Equal(error.ToString(), EtcdJson.ReadError(json)!.ToString());
        Assert.Null(EtcdJson.ReadError("""{"message":"Not found"}"""u8));
        Assert.Null(EtcdJson.ReadError("<html>"u8));
    }

    private static string Text(byte[] json) => Encoding.UTF8.GetString(json);
}
