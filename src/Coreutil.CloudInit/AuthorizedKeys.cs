using System.Text;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;

namespace Coreutil.CloudInit;

/// <summary>
/// Adds ssh keys to a user's files, with that user's rights. Links in the home directory therefore cannot redirect a write by root.
/// A process cannot take its rights back, so <see cref="MachineSetup"/> starts a second coreutil for this.
/// </summary>
public static class AuthorizedKeys
{
    /// <summary>The hidden applet that calls <see cref="AddAs"/>.</summary>
    public const string Applet = "coreos-cloudinit-keys";

    private const int LargestFile = 16 << 20;
    private const uint OnlyForOwner = 0b000_111_111;

    /// <summary>Makes this process the user for good, in the root directory of the user's system, and adds the keys.</summary>
    /// <exception cref="IOException">This process is not root, or a file cannot be written.</exception>
    public static unsafe void AddAs(string root, UserEntry user, IReadOnlyList<string> keys)
    {
        SystemError.Check(LibC.ChangeRoot(root), "chroot");
        SystemError.Check(LibC.ChangeDirectory("/"), "chdir");
        SystemError.Check(LibC.SetGroups(0, null), "setgroups");
        SystemError.Check(LibC.SetGroup(user.GroupId, user.GroupId, user.GroupId), "setresgid");
        SystemError.Check(LibC.SetUser(user.Id, user.Id, user.Id), "setresuid");
        _ = LibC.SetFileMask(OnlyForOwner);
        Add(user.Home, keys);
    }

    internal static void Add(string home, IReadOnlyList<string> keys)
    {
        string directory = Directory.CreateDirectory($"{home}/.ssh").FullName;

        // Flatcar's update-ssh-keys rebuilds authorized_keys from this directory. Without it, that program begins with the present keys.
        // It is not called, because it exits with 0 when it skips a known name or drops a key that it cannot parse.
        if (Directory.Exists($"{directory}/authorized_keys.d"))
        {
            Append($"{directory}/authorized_keys.d/coreutil", keys);
        }

        Append($"{directory}/authorized_keys", keys);
    }

    /// <summary>Adds the keys that are not in the file yet. The last line of the file may lack its newline.</summary>
    private static void Append(string path, IReadOnlyList<string> keys)
    {
        using var file = new FileStream(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.ReadWrite);
        if (!file.CanSeek || file.Length > LargestFile)
        {
            throw new IOException($"{path} is not a regular file of at most {InputBytes.Describe(LargestFile)}: move it away");
        }

        byte[] content = new byte[file.Length];
        file.ReadExactly(content);
        string[] present = Encoding.UTF8.GetString(content).Split('\n', StringSplitOptions.TrimEntries);
        string added = string.Concat(keys.Except(present, StringComparer.Ordinal).Select(key => key + "\n"));
        if (added.Length == 0)
        {
            return;
        }

        bool lacksNewline = content is [.., not (byte)'\n'];
        file.Write(Encoding.UTF8.GetBytes(lacksNewline ? "\n" + added : added));
        file.Flush(flushToDisk: true);
        Durable.SyncNames(Path.GetDirectoryName(path)!);
    }
}
