using System.Text.Json;
using Coreutil.Core.Linux;

namespace Coreutil.CloudInit;

/// <summary>What one run changes in the ssh keys of one user.</summary>
/// <param name="Listed">The keys that must log in.</param>
/// <param name="Left">The keys that have left the user-data.</param>
internal sealed record KeyChange(string[] Listed, string[] Left)
{
    /// <summary>At a user's first change, listed keys that are there count as added, because earlier releases kept no record.</summary>
    public bool TakesOver { get; init; }
}

/// <summary>
/// Changes the ssh keys in a user's files, with that user's rights. Links in the home directory therefore cannot redirect a write by root.
/// A process cannot take its rights back, so <see cref="KeySetup"/> starts a second coreutil for this.
/// </summary>
public static class AuthorizedKeys
{
    /// <summary>The hidden applet that calls <see cref="ChangeAs"/>.</summary>
    public const string Applet = "coreos-cloudinit-keys";

    private const uint OnlyForOwner = 0b000_111_111;
    private const string OwnSet = "coreutil";

    /// <summary>update-ssh-keys copies authorized_keys into this set when it makes its directory.</summary>
    private const string CopiedSet = "old_authorized_keys";

    /// <summary>Makes this process the user for good, in the root directory of the user's system, and changes the keys.</summary>
    /// <param name="input">The JSON that <see cref="KeySetup"/> has sent.</param>
    /// <param name="log">Gets a line for each key that is taken over or has left.</param>
    /// <exception cref="IOException">This process is not root, or a file cannot be written.</exception>
    /// <exception cref="JsonException">The input is no change of keys.</exception>
    public static unsafe void ChangeAs(string root, UserEntry user, string input, Action<string> log)
    {
        var change = JsonSerializer.Deserialize(input, KeyJson.Default.KeyChange) ?? throw new JsonException("the input is null");
        SystemError.Check(LibC.ChangeRoot(root), "chroot");
        SystemError.Check(LibC.ChangeDirectory("/"), "chdir");
        SystemError.Check(LibC.SetGroups(0, null), "setgroups");
        SystemError.Check(LibC.SetGroup(user.GroupId, user.GroupId, user.GroupId), "setresgid");
        SystemError.Check(LibC.SetUser(user.Id, user.Id, user.Id), "setresuid");
        _ = LibC.SetFileMask(OnlyForOwner);
        Change(user.Home, change, log);
    }

    /// <summary>A key enters the list of added keys first, and leaves it last, so the next run completes a change after a crash.</summary>
    internal static void Change(string home, KeyChange change, Action<string> log)
    {
        string directory = $"{home}/.ssh";
        if (change.Listed.Length > 0)
        {
            Directory.CreateDirectory(directory);
        }

        var authorized = new KeyFile($"{directory}/authorized_keys");
        var added = new KeyFile($"{directory}/coreos-cloudinit.added");

        // Flatcar's update-ssh-keys rebuilds authorized_keys from this directory. Without it, that program begins with the present keys.
        // It is not called, because it exits with 0 when it skips a known name or drops a key that it cannot parse.
        string sets = $"{directory}/authorized_keys.d";
        var ownSet = Directory.Exists(sets) ? new KeyFile($"{sets}/{OwnSet}") : null;
        if (change.TakesOver && !File.Exists(added.Location))
        {
            string[] found = [.. change.Listed.Where(key => authorized.Has(key) && !added.Has(key))];
            added.Add(found);
            Array.ForEach(found, key => log($"{NameOf(key)} is there already, and will be removed when it leaves the user-data"));
        }

        added.Add(change.Listed.Where(key => !authorized.Has(key)));
        ownSet?.Add(change.Listed);
        authorized.Add(change.Listed);
        string[] left = [.. change.Left.Where(key => !change.Listed.Any(listed => KeyFile.AreSame(listed, key)))];
        if (left.Length == 0)
        {
            return;
        }

        string[] own = [.. left.Where(added.Has)];
        ownSet?.Remove(left);
        new KeyFile($"{sets}/{CopiedSet}").Remove(own);
        KeyFile[] otherSets = ownSet is null ? [] : [.. Directory.GetFiles(sets).Select(path => new KeyFile(path))];
        authorized.Remove(own.Where(key => !otherSets.Any(set => set.Has(key))));
        added.Remove(own);
        foreach (string key in left)
        {
            // A key that is listed with other options or another comment has lost only its old line.
            bool isListed = change.Listed.Any(listed => KeyFile.IdentityOf(listed) == KeyFile.IdentityOf(key));
            var holder = otherSets.Append(authorized).FirstOrDefault(file => isListed ? file.Has(key) : file.Admits(key));
            log(holder is null
                ? $"{NameOf(key)} is removed"
                : $"warning: {NameOf(key)} still logs in, because it was also added in another way: delete it from {holder.Location}");
        }
    }

    /// <summary>The end of a line has the comment, and the beginning is the same for most keys.</summary>
    private static string NameOf(string key)
    {
        const int Shown = 40;
        return key.Length > Shown ? $"the key \"...{key[^Shown..]}\"" : $"the key \"{key}\"";
    }
}
