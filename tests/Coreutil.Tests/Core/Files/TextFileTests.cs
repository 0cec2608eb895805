using System.Text;
using Coreutil.Core.Files;
using Coreutil.Tests.Raft.Simulation;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Core.Files;

// docs/reference/limits.md, "Text files".
public sealed class TextFileTests : IDisposable
{
    private readonly string _path = Path.GetTempFileName();

    public void Dispose() => File.Delete(_path);

    [Fact]
    public void Each_way_to_save_a_text_gives_its_lines()
    {
        for (ulong seed = 1; seed <= 50; seed++)
        {
            var random = new SeededRandom(seed);
            var middle = Enumerable.Range(0, random.Next(20))
                .Select(_ => random.Of("", " ", "\t# größe", "k = 日本 🙂", "a \\", "x\ry"));
            string[] lines = ["[first]", .. middle, "last"];
            foreach (var (name, bytes) in SavedText.VariantsOf(string.Concat(lines.Select(line => line + "\n"))))
            {
                var file = TextFile.Decode(bytes, name);

                Assert.True(lines.SequenceEqual(file.Lines) && file.Warning is null, $"seed {seed}, {name}");
            }
        }
    }

    [Fact]
    public void An_empty_file_has_no_lines() => Assert.Empty(TextFile.Read(_path).Lines);

    [Fact]
    public void The_first_line_in_another_encoding_is_named()
    {
        var file = TextFile.Decode(Encoding.Latin1.GetBytes("a\r\nb\r\ngröße\r\nö"), "f.conf");

        Assert.Equal("f.conf:3: this line is not UTF-8 or is cut off, so a character is lost: save the file as UTF-8", file.Warning);
    }

    [Fact]
    public void Half_a_character_of_UTF_16_is_damage()
    {
        byte[] whole = Encoding.Unicode.GetBytes("\uFEFFa=1\nb=2");

        Assert.False(TextFile.Decode(whole, "f").IsDamaged);
        Assert.True(TextFile.Decode(whole[..^1], "f").IsDamaged);
        Assert.False(TextFile.Decode(Encoding.Latin1.GetBytes("größe"), "f").IsDamaged);
    }

    [Theory]
    [InlineData("utf-16LE")]
    [InlineData("utf-16BE")]
    public void UTF_16_without_a_mark_is_refused_by_its_name(string encoding)
    {
        byte[] bytes = Encoding.GetEncoding(encoding).GetBytes("a=1\n");
        File.WriteAllBytes(_path, bytes);
        string message = $"{_path}: this is UTF-16 without a byte order mark: save it as UTF-8";

        Assert.Equal(message, Assert.Throws<IOException>(() => TextFile.Read(_path)).Message);
        Assert.Equal(message, Assert.Throws<InvalidDataException>(() => TextFile.DecodeWhole(bytes, _path)).Message);
    }

    [Fact]
    public void A_file_may_be_as_long_as_its_limit_and_no_longer()
    {
        File.WriteAllBytes(_path, new byte[2048]);

        Assert.Equal(2048, InputBytes.Read(_path, limit: 2048).Length);
        Assert.Equal($"{_path} is larger than the limit of 2047 bytes", Refusal(_path, limit: 2047));
    }

    [Fact]
    public void An_endless_device_is_refused() =>
        Assert.Equal("/dev/zero is larger than the limit of 64 MiB", Refusal("/dev/zero", TextFile.SettingsLimit));

    private static string Refusal(string path, int limit) =>
        Assert.Throws<InputTooLargeException>(() => InputBytes.Read(path, limit)).Message;
}
