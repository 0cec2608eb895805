using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Serialization;
using Coreutil.Fleet.Machines;

namespace Coreutil.Fleet.Hosts;

/// <summary>A token that admits any number of workers. Every machine can read the store, so that has only the hash of the secret.</summary>
/// <param name="Members">The IDs of the members whose keys the token names.</param>
/// <param name="Grant">Null for a token from before 0.8.0, whose workers are trusted.</param>
public sealed record WorkerToken(string Hash, DateTimeOffset Expires, string[] Members, WorkerGrant? Grant = null)
{
    private const int IdLength = 12;

    [JsonIgnore]
    public string Id => Hash[..Math.Min(IdLength, Hash.Length)];

    public static string IdOf(string secret) => HashOf(secret)[..IdLength];

    public static string HashOf(string secret) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(secret)));
}
