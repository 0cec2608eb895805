using System.Buffers.Text;
using System.Globalization;
using System.Security.Cryptography;
using System.Text;

namespace Coreutil.Etcd.Server.Auth;

/// <summary>
/// A token is a user's name with a signature by the cluster's secret. So every member accepts it, and a login writes nothing. The signature
/// covers the hash of the password, so a new password ends all tokens of the user.
/// </summary>
internal static class Tokens
{
    /// <param name="issued">The Unix time in milliseconds, for a token with a lifetime.</param>
    public static string For(AuthUser user, byte[] secret, long? issued)
    {
        string stamp = issued is null ? "" : string.Create(CultureInfo.InvariantCulture, $".{issued}");
        byte[] signature = HMACSHA256.HashData(secret, Encoding.UTF8.GetBytes($"{user.Password}{stamp}\n{user.Name}"));
        return $"{Base64Url.EncodeToString(Encoding.UTF8.GetBytes(user.Name))}.{Base64Url.EncodeToString(signature)}{stamp}";
    }

    /// <summary>Returns the name that a token claims, or null.</summary>
    public static string? NameIn(string token) =>
        token.Split('.') is [var name, _, ..] && Base64Url.IsValid(name) ? Encoding.UTF8.GetString(Base64Url.DecodeFromChars(name)) : null;

    /// <summary>Returns the time that a token claims, or null.</summary>
    public static long? TimeIn(string token) =>
        token.Split('.') is [_, _, var stamp] && long.TryParse(stamp, CultureInfo.InvariantCulture, out long issued) ? issued : null;

    public static bool IsOf(string token, AuthUser user, byte[] secret) =>
        CryptographicOperations.FixedTimeEquals(Encoding.UTF8.GetBytes(token), Encoding.UTF8.GetBytes(For(user, secret, TimeIn(token))));
}
