using System.Text;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Secrets;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Fleet.Supplies;

/// <summary>The key for secrets (docs/reference/security.md).</summary>
public sealed class SecretKeyTests : IDisposable
{
    private const string Text = "first line of a key that nobody guesses\nand its second line\n";

    private readonly string _file = Path.GetTempFileName();
    private readonly SecretKey _key = new(Text.Trim());

    public void Dispose() => File.Delete(_file);

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(SecretKey.LargestValue)]
    public void A_value_comes_back_byte_for_byte(int length)
    {
        byte[] value = new byte[length];
        new Random(length).NextBytes(value);
        var version = _key.NewVersion("a");

        Assert.Equal(value, _key.Open(version, _key.Seal(version, value)));
    }

    [Fact]
    public void The_same_value_is_never_sealed_in_the_same_way()
    {
        var version = _key.NewVersion("a");

        Assert.NotEqual(_key.Seal(version, "value"u8), _key.Seal(version, "value"u8));
    }

    [Fact]
    public void A_value_opens_only_unchanged_with_its_key_name_and_version()
    {
        var version = _key.NewVersion("a");
        string box = _key.Seal(version, "value"u8);

        Assert.Null(new SecretKey("another text of more than 32 characters").Open(version, box));
        Assert.Null(_key.Open(version with { Name = "b" }, box));
        Assert.Null(_key.Open(_key.NewVersion("a"), box));
        Assert.Null(_key.Open(version, $"{(box[0] == 'A' ? 'B' : 'A')}{box[1..]}"));
        Assert.Null(_key.Open(version, box[..8]));
        Assert.Null(_key.Open(version, "no base64!"));
    }

    /// <summary>The registry keeps sealed values for years, so the derivation and the layout must not change.</summary>
    [Fact]
    public void A_value_that_another_implementation_has_sealed_opens()
    {
        const string Box = "AAECAwQFBgcICQoL9uMP4bT-ZoyDRb3wicqaC4N6o6ujLpy4NVVrWH8";
        var version = new SecretVersion("db-password", "94101e98-0123456789abcdef");

        Assert.Equal(version.KeyId, _key.Id);
        Assert.Equal("correct horse", Encoding.UTF8.GetString(_key.Open(version, Box)!));
    }

    [Fact]
    public void Each_saved_form_of_the_file_is_the_same_key()
    {
        foreach (var (name, bytes) in SavedText.VariantsOf(Text))
        {
            File.WriteAllBytes(_file, bytes);

            Assert.True(_key.Id == SecretKey.Read(_file).Id, name);
        }
    }

    [Fact]
    public void A_short_file_is_refused_with_the_command_that_makes_a_key()
    {
        File.WriteAllText(_file, "secret\n");

        Assert.Contains("/dev/urandom", Assert.Throws<IOException>(() => SecretKey.Read(_file)).Message, StringComparison.Ordinal);
    }
}
