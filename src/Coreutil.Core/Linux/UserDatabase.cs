using System.Collections.Immutable;
using System.Globalization;

namespace Coreutil.Core.Linux;

public sealed record UserEntry(string Name, uint Id, uint GroupId, string Home, string Shell);

/// <summary>Reads users and groups from their files, because a static binary must not load the host's name service modules.</summary>
public sealed class UserDatabase(string passwdFile = "/etc/passwd", string groupFile = "/etc/group")
{
    /// <summary>The IDs of all listed users.</summary>
    public IEnumerable<uint> Ids => Lines(passwdFile, 7).Select(fields => Number(fields[2]));

    /// <summary>Finds a user by name, or by an ID that need not be listed. Returns null for any other text.</summary>
    public UserEntry? TryFindUser(string nameOrId)
    {
        var found = Lines(passwdFile, 7).Where(fields => fields[0] == nameOrId || fields[2] == nameOrId)
            .Select(fields => new UserEntry(fields[0], Number(fields[2]), Number(fields[3]), fields[5], fields[6])).FirstOrDefault();
        return found ?? (uint.TryParse(nameOrId, NumberStyles.None, CultureInfo.InvariantCulture, out uint id) ? new UserEntry(nameOrId, id, id, "/", "/bin/sh") : null);
    }

    /// <summary>Finds a group by name or ID. Returns null for any other text.</summary>
    public uint? TryFindGroup(string nameOrId) =>
        Lines(groupFile, 4).Where(fields => fields[0] == nameOrId).Select(fields => (uint?)Number(fields[2])).FirstOrDefault()
        ?? (uint.TryParse(nameOrId, NumberStyles.None, CultureInfo.InvariantCulture, out uint id) ? id : null);

    public ImmutableArray<uint> GroupsOf(string user) =>
        [.. Lines(groupFile, 4).Where(fields => fields[3].Split(',').Contains(user)).Select(fields => Number(fields[2]))];

    /// <summary>Returns the ID for a number, or for a name in /etc/passwd or /etc/group. A number is never taken as a name.</summary>
    /// <returns>Null if the name is not listed with a valid ID.</returns>
    public static uint? TryFindId(string file, string nameOrId)
    {
        if (uint.TryParse(nameOrId, NumberStyles.None, CultureInfo.InvariantCulture, out uint id))
        {
            return id;
        }

        string? listed = Lines(file, 3).FirstOrDefault(fields => fields[0] == nameOrId)?[2];
        return uint.TryParse(listed, NumberStyles.None, CultureInfo.InvariantCulture, out id) ? id : null;
    }

    private static IEnumerable<string[]> Lines(string file, int fields) =>
        File.Exists(file) ? File.ReadLines(file).Select(line => line.Split(':')).Where(line => line.Length >= fields) : [];

    private static uint Number(string text) => uint.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out uint number) ? number : 0;
}
