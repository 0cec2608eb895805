using System.Net;
using System.Text.Json;
using System.Text.Json.Serialization;
using Coreutil.Core.Net;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Hosts;

/// <summary>What a machine knows of the roster before it has read the store.</summary>
/// <param name="Prefix">fleet's <c>etcd_key_prefix</c>.</param>
/// <param name="Members">The members at the time of the join.</param>
public sealed record RosterFile(string Prefix, Host Own, bool IsClosed, Host[] Members)
{
    /// <summary>An interface of this machine has had its address. False for the address of a router, which cannot get lost here.</summary>
    public bool IsAddressLocal { get; init; }

    [JsonIgnore]
    public Roster Roster => new(Members, IsClosed);

    /// <exception cref="IOException">The file cannot be read, or is damaged.</exception>
    public static RosterFile Read(string path) =>
        OperationJson.TryRead(File.ReadAllText(path), HostsJson.Default.RosterFile) is { } file
        && file.Members.Append(file.Own).All(host => host is { IsWellFormed: true })
            ? file
            : throw new IOException($"{path} is damaged: let this machine join again with --force");

    /// <summary>The file with the members that fleetd has last seen lies beside the folder, which a backup may be copying.</summary>
    public static string SeenPathOf(string folder) => $"{folder}-members.json";

    /// <summary>Returns null for a file that is missing or damaged. It suits a copy that its writer replaces from the store.</summary>
    public static RosterFile? TryRead(string path)
    {
        try
        {
            return Read(path);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    /// <summary>Returns the other members as fleetd has last seen them, or else those at the join.</summary>
    public Host[] ListOtherMembers(string seenPath)
    {
        var seen = TryRead(seenPath);
        return Array.FindAll(seen?.Own.Key == Own.Key ? seen.Members : Members, member => member.Key != Own.Key);
    }

    public bool HasLostAddress() => IsAddressLocal && !LocalAddress.Has(IPAddress.Parse(Own.Address));

    public string ToJson() => JsonSerializer.Serialize(this, HostsJson.Default.RosterFile);
}
