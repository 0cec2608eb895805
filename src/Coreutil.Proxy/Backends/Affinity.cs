using System.Buffers.Binary;
using System.Net;
using System.Security.Cryptography;
using System.Text;

namespace Coreutil.Proxy.Backends;

/// <summary>
/// Rendezvous hashing: a client goes to the instance with which it has the highest score. So all ingresses agree without a word, and the
/// loss of an instance moves only its own clients. Ingresses of different releases must agree too, so the scores must never change.
/// </summary>
internal static class Affinity
{
    public static ulong KeyOf(string name) => BinaryPrimitives.ReadUInt64LittleEndian(SHA256.HashData(Encoding.UTF8.GetBytes(name)));

    /// <summary>Mixes the keys as SplitMix64 does.</summary>
    public static ulong Score(ulong client, ulong instance)
    {
        ulong bits = client ^ instance;
        bits = unchecked((bits ^ (bits >> 30)) * 0xbf58476d1ce4e5b9);
        bits = unchecked((bits ^ (bits >> 27)) * 0x94d049bb133111eb);
        return bits ^ (bits >> 31);
    }
}

/// <summary>What all ingresses know alike about a client, without a cookie.</summary>
/// <param name="HasAffinity">The client always gets the same instance.</param>
internal readonly record struct PoolClient(IPAddress Address, string Agent, bool HasAffinity)
{
    public ulong Key => Affinity.KeyOf($"{Address}");

    /// <summary>
    /// Its place from 0 to 1 in the order in which clients get a new version. The agent spreads those behind one address.
    /// </summary>
    public double Rank => (double)Affinity.KeyOf($"{Address} {Agent}") / ulong.MaxValue;
}
