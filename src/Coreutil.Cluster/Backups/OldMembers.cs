using System.Collections.Concurrent;
using System.Text.Json;
using Coreutil.Cluster.Join;
using Coreutil.Core.Files;

namespace Coreutil.Cluster.Backups;

/// <summary>
/// The members that restores have left behind, and the keys that they accept. Two of them may be a quorum, which would run every unit a
/// second time. The folder is a part of each backup, so the list outlasts a further restore.
/// </summary>
internal sealed class OldMembers(ClusterDirectory cluster)
{
    public string Location => cluster.OldMembersDirectory;

    public string[] KeyFiles => Directory.Exists(Location) ? Directory.GetFiles(Location, "*.pem") : [];

    private string ListFile => Path.Combine(Location, "members.json");

    /// <exception cref="IOException">The list is damaged.</exception>
    public OldMember[] Read()
    {
        try
        {
            var members = File.Exists(ListFile)
                ? JsonSerializer.Deserialize(File.ReadAllBytes(ListFile), BackupJson.Default.OldMemberArray)
                : [];
            return [.. (members ?? []).Where(member => Uri.IsWellFormedUriString(member?.PeerUrl, UriKind.Absolute))];
        }
        catch (JsonException damage)
        {
            throw new IOException($"{ListFile} is damaged: switch the old members off, and delete the file", damage);
        }
    }

    /// <summary>The keys are deleted with the last member.</summary>
    public void Write(IEnumerable<OldMember> members)
    {
        OldMember[] distinct = [.. members.Distinct()];
        Directory.CreateDirectory(Location, PrivateFiles.DirectoryMode);
        if (distinct.Length == 0)
        {
            Directory.Delete(Location, recursive: true);
            return;
        }

        AtomicFile.Write(ListFile, JsonSerializer.SerializeToUtf8Bytes(distinct, BackupJson.Default.OldMemberArray));
    }

    public void AddKey(string file) => PrivateFiles.CopyFile(file, Path.Combine(Location, $"{Checksums.SumOf(file)[..16]}.pem"));

    /// <summary>Dismisses each old member that answers. A dismissed one stays in the list, because its disk may lose the news.</summary>
    public async Task<(OldMember Member, OldAnswer Answer)[]> DismissAsync(CancellationToken cancel)
    {
        var known = Read();
        var client = new OldMemberClient(cluster.Tls.TrustedCaFile, KeyFiles);
        var named = new ConcurrentBag<IEnumerable<OldMember>>();
        var answers = await Task.WhenAll(known.Select(async member => (member, await client.DismissAsync(member, named.Add, cancel))));
        string? own = cluster.Roster?.Own.PeerUrl;
        if (named.SelectMany(peers => peers).Except(known).Where(member => member.PeerUrl != own).ToArray() is { Length: > 0 } further)
        {
            Write([.. known, .. further]);
        }

        return answers;
    }

    /// <summary>Returns the warning for an answer, or null.</summary>
    public static string? Describe(OldMember member, OldAnswer answer) => answer switch
    {
        OldAnswer.None => null,
        OldAnswer.Yes => $"the old member at {member.PeerUrl} has answered, and was told to stop its units for good",
        _ => $"a member of the old cluster answers at {member.PeerUrl} and cannot be told to stop, so units may run twice: "
            + "run /usr/lib/coreutil/stop-services there (without a package it is in /opt/lib), or let that machine join again",
    };
}
