using System.Collections.Immutable;
using System.Text;
using Coreutil.Core.Files;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Supplies;

/// <summary>
/// Keeps the files of <c>Siblings=</c>. Each service has a directory of its own, because a container would not see a file being replaced
/// if it mounted only that.
/// </summary>
/// <param name="directory">The users of all units can reach it.</param>
public sealed class SiblingFiles(string directory)
{
    private ImmutableArray<Sibling>? _written;
    private string[] _users = [];
    private string[] _files = [];

    /// <summary>The name of a service may have characters that a unit file or a mount cannot take.</summary>
    public string PathOf(string unit) => Path.Join(directory, UnitText.HashOf(Instance.ServiceOf(unit)), "siblings");

    /// <param name="users">The loaded units with that setting. One that has left the orders keeps its file until it has stopped.</param>
    /// <exception cref="IOException">A file cannot be written.</exception>
    public void Follow(ImmutableArray<Sibling> siblings, string[] users)
    {
        // The files lie in a cache, which somebody may empty.
        if (_written?.SequenceEqual(siblings) == true && _users.SequenceEqual(users) && _files.All(File.Exists))
        {
            return;
        }

        var lists = siblings.ToLookup(one => PathOf(one.Unit), one => $"{one.Unit} {one.Address}\n");
        foreach (var list in lists)
        {
            Disk.CreatePublic(Path.GetDirectoryName(list.Key)!);
            AtomicFile.Write(list.Key, Encoding.UTF8.GetBytes(string.Concat(list)), Disk.Readable, Durability.None);
        }

        var needed = lists.Select(list => list.Key).Concat(users.Select(PathOf)).Select(Path.GetDirectoryName).OfType<string>();
        foreach (string unused in Directory.Exists(directory) ? Directory.GetDirectories(directory).Except(needed) : [])
        {
            Directory.Delete(unused, recursive: true);
        }

        (_written, _users, _files) = (siblings, users, [.. lists.Select(list => list.Key)]);
    }
}
