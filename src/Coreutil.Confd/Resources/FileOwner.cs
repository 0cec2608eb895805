using Coreutil.Core.Files;
using Coreutil.Core.Linux;

namespace Coreutil.Confd.Resources;

/// <summary>The user and group of a file, as numbers. The framework has no API for them.</summary>
internal readonly record struct FileOwner(uint User, uint Group)
{
    private const string Own = "-1";
    private const uint Unchanged = uint.MaxValue;

    public static FileOwner Effective => new(LibC.GetUser(), LibC.GetGroup());

    /// <summary>True if the file exists. For a broken link the framework would also return true.</summary>
    public static bool IsFile(string path) => Of(path) is not null && File.Exists(path);

    /// <summary>Returns null if the file's properties cannot be read.</summary>
    public static FileOwner? Of(string path) => FileStatus.Of(path) is { } status ? new(status.User, status.Group) : null;

    /// <summary>Sets as much as confd may: without root, a user can still give a file to one of the user's groups.</summary>
    public void TryApply(string path)
    {
        if (LibC.ChangeOwner(LibC.WorkingDirectory, path, User, Group, flags: 0) != 0)
        {
            _ = LibC.ChangeOwner(LibC.WorkingDirectory, path, Unchanged, Group, flags: 0);
        }
    }

    /// <summary>
    /// Converts the settings to numbers. They may be numbers or names from /etc/passwd and /etc/group. A missing value and -1 mean
    /// confd's own user and group. An unknown name is reported to <paramref name="onUnknown"/>. A misspelling must not take a file from
    /// its program, so <paramref name="present"/>, the owner of the existing file, then stands in for confd's.
    /// </summary>
    public static FileOwner Resolve(string? user, string? group, Action<string> onUnknown, FileOwner? present = null)
    {
        var fallback = Effective;
        uint? userId = Identifier(user, "/etc/passwd", "user", Report);
        uint? groupId = Identifier(group, "/etc/group", "group", Report);
        return new(userId ?? fallback.User, groupId ?? fallback.Group);

        void Report(string unknown)
        {
            fallback = present ?? Effective;
            onUnknown(unknown);
        }
    }

    public override string ToString() => $"{User}:{Group}";

    private static uint? Identifier(string? name, string database, string what, Action<string> onUnknown)
    {
        if (name is null or Own)
        {
            return null;
        }

        uint? found = UserDatabase.TryFindId(database, name);
        if (found is null)
        {
            onUnknown($"unknown {what} {name} (not in {database})");
        }

        return found;
    }
}
