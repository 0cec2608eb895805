using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text;

namespace Coreutil.Etcd.Server.Auth;

/// <summary>
/// A token is a user's name with a signature by the cluster's secret. So every member accepts it, and a login writes nothing. The signature
/// covers the hash of the password, so a new password ends all tokens of the user.
/// </summary>
internal static class Tokens
{
    public static string For(AuthUser user, byte[] secret)
    {
        byte[] signature = HMACSHA256.HashData(secret, Encoding.UTF8.GetBytes($"{user.Password}\n{user.Name}"));
        return $"{Base64Url.EncodeToString(Encoding.UTF8.GetBytes(user.Name))}.{Base64Url.EncodeToString(signature)}";
    }

    /// <summary>Returns the name that a token claims, or null.</summary>
    public static string? NameIn(string token) =>
        token.Split('.') is [var name, _] && Base64Url.IsValid(name) ? Encoding.UTF8.GetString(Base64Url.DecodeFromChars(name)) : null;

    public static bool IsOf(string token, AuthUser user, byte[] secret) =>
        CryptographicOperations.FixedTimeEquals(Encoding.UTF8.GetBytes(token), Encoding.UTF8.GetBytes(For(user, secret)));
}
