using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text;
using Coreutil.Core.Files;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Secrets;

/// <summary>
/// Seals secrets with AES-256-GCM. The name and the version are authenticated too, so a writer of the store cannot give a unit the value
/// of another secret.
/// </summary>
public sealed class SecretKey
{
    /// <summary>A sealed value of this size fits into one request to etcd 3.</summary>
    public const int LargestValue = 1 << 20;

    /// <summary>Says what a machine without a key needs.</summary>
    public const string Advice = "give every machine the same secret_key_file, as fleetd(8) describes";

    private const int ShortestText = 32;
    private const int KeyBytes = 32;
    private const int KeyIdBytes = 4;
    private const int VersionBytes = 8;
    private const int NonceBytes = 12;
    private const int TagBytes = 16;

    private readonly byte[] _key;

    /// <param name="text">Any text that cannot be guessed. The key and its ID are derived from it.</param>
    public SecretKey(string text)
    {
        byte[] material = Encoding.UTF8.GetBytes(text);
        _key = Derive(KeyBytes, "fleet secrets: key");
        Id = Convert.ToHexStringLower(Derive(KeyIdBytes, "fleet secrets: ID"));

        byte[] Derive(int length, string purpose) =>
            HKDF.DeriveKey(HashAlgorithmName.SHA256, material, length, salt: null, Encoding.UTF8.GetBytes(purpose));
    }

    /// <summary>Tells keys apart, and may be published.</summary>
    public string Id { get; }

    /// <summary>Blanks around the text and the form of its line ends do not count, because copies of a file often differ in them.</summary>
    /// <exception cref="IOException">The file cannot be read, or is too short.</exception>
    public static SecretKey Read(string path) => TextFile.Read(path).Text.Trim() is { Length: >= ShortestText } text
        ? new(text)
        : throw new IOException($"{path} has fewer than {ShortestText} characters: fill it with 'head -c 32 /dev/urandom | base64'");

    public SecretVersion NewVersion(string name) =>
        new(name, $"{Id}-{Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(VersionBytes))}");

    public string Seal(SecretVersion version, ReadOnlySpan<byte> value)
    {
        byte[] box = new byte[NonceBytes + value.Length + TagBytes];
        var nonce = box.AsSpan(..NonceBytes);
        RandomNumberGenerator.Fill(nonce);
        using var cipher = new AesGcm(_key, TagBytes);
        cipher.Encrypt(nonce, value, box.AsSpan(NonceBytes..^TagBytes), box.AsSpan(^TagBytes..), LabelOf(version));
        return Base64Url.EncodeToString(box);
    }

    /// <summary>Returns null if the text was sealed with another key or for another version, or was changed.</summary>
    public byte[]? Open(SecretVersion version, string text)
    {
        if (!Base64Url.IsValid(text, out int length) || length < NonceBytes + TagBytes)
        {
            return null;
        }

        byte[] box = Base64Url.DecodeFromChars(text);
        byte[] value = new byte[box.Length - NonceBytes - TagBytes];
        try
        {
            using var cipher = new AesGcm(_key, TagBytes);
            cipher.Decrypt(box.AsSpan(..NonceBytes), box.AsSpan(NonceBytes..^TagBytes), box.AsSpan(^TagBytes..), value, LabelOf(version));
            return value;
        }
        catch (AuthenticationTagMismatchException)
        {
            return null;
        }
    }

    private static byte[] LabelOf(SecretVersion version) => Encoding.UTF8.GetBytes(version.ToString());
}
