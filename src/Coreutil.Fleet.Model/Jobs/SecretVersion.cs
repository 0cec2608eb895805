using System.Text.Json.Serialization;
using Coreutil.Fleet.Messages;

namespace Coreutil.Fleet.Jobs;

/// <summary>One value of a secret. A version never changes, and its ID is never used again.</summary>
/// <param name="Id">The ID of the cluster's first key for secrets, a dash, and a random number.</param>
public sealed record SecretVersion(string Name, string Id)
{
    /// <summary>Continues a sentence that ends with "is not".</summary>
    public const string FormOfName = "the name of a secret, with at most 128 letters, digits, dots, dashes and underscores";

    private const int LongestName = 128;

    [JsonIgnore]
    public string KeyId => Id.Split('-')[0];

    /// <summary>The name is that of a key in etcd and of a file, and both would be hidden if it began with _ or a dot.</summary>
    public static bool IsName(string text) =>
        text.Length is > 0 and <= LongestName && char.IsAsciiLetterOrDigit(text[0])
        && text.All(letter => char.IsAsciiLetterOrDigit(letter) || letter is '.' or '-' or '_');

    public static string WhyMissing(string name) => $"the secret {name} is not set: run {Hint.Of("secret set", name)}";

    /// <summary>Reads the form of <see cref="ToString"/>. Returns null for any other text.</summary>
    public static SecretVersion? Parse(string text) =>
        text.Split(':') is [var name, var id] && IsName(name) && IsName(id) ? new(name, id) : null;

    public override string ToString() => $"{Name}:{Id}";
}

/// <summary>A secret in the registry, without its values.</summary>
/// <param name="Current">The version that new units get.</param>
/// <param name="Times">When each stored version was set, by its ID.</param>
public sealed record StoredSecret(SecretVersion? Current, IReadOnlyDictionary<string, DateTimeOffset> Times);

/// <summary>A value as the registry has it.</summary>
/// <param name="Sealed">The nonce, the ciphertext and the tag, in base64url.</param>
/// <param name="Key">The ID of the key that has sealed it. Null: the first key, whose ID is in the version.</param>
public sealed record SealedSecret(DateTimeOffset Time, string Sealed, string? Key = null);

/// <summary>The new value that a deployment gives to a secret.</summary>
public sealed record SecretChange(SecretVersion From, SecretVersion To);
