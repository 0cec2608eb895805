using System.Formats.Tar;
using System.Text;
using Coreutil.Core.Files;
using Coreutil.Core.Portable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Uploads;

namespace Coreutil.Fleetctl.Shipping;

/// <param name="Name">The path below the shipped directory.</param>
/// <param name="Target">Only a symbolic link has one.</param>
public sealed record SourceEntry(string Name, TarEntryType Type, long Length = 0, bool IsExecutable = false, string? Target = null);

/// <summary>What a directory ships, in a fixed order. It reads no content, so a refusal comes quickly.</summary>
public sealed class SourceTree
{
    private const string LeaveOut = $"name what the unit does not need in {IgnoreRule.FileName}";

    private readonly CancellationToken _cancel;

    /// <param name="root">The full path of the directory, without a slash at its end.</param>
    /// <param name="unitDirectory">The rules of this directory, and of those between it and the root, count too.</param>
    /// <exception cref="IOException">The directory cannot be read, or no machine could unpack it.</exception>
    public SourceTree(string root, string unitDirectory, CancellationToken cancel)
    {
        (Root, _cancel) = (root, cancel);
        AddDirectory(prefix: "", IgnoreRule.ReadAbove(root, unitDirectory), isInsidePrivate: false);
        if (Entries.TrueForAll(entry => entry.Type == TarEntryType.Directory))
        {
            throw new IOException($"{root} has no file to ship: build the program, or check {IgnoreRule.FileName}");
        }
    }

    public string Root { get; }

    public List<SourceEntry> Entries { get; } = [];

    /// <summary>The entries that stay behind although no rule of the user says so, because they often hold secrets.</summary>
    public List<string> Private { get; } = [];

    /// <summary>The shipped entries that are private keys, or that only their owner may read, unless a rule asks for them.</summary>
    public List<string> Exposed { get; } = [];

    /// <summary>The sockets, pipes and devices, which stay behind.</summary>
    public List<string> Special { get; } = [];

    /// <summary>The shipped entries that another checkout may spell differently, unless a rule asks for them.</summary>
    public List<string> Decomposed { get; } = [];

    public long Bytes { get; private set; }

    private static bool LeadsOut(string link, string target)
    {
        int depth = link.Count(letter => letter == '/');
        foreach (string part in target.Split('/').Where(part => part is not ("" or ".")))
        {
            depth += part == ".." ? -1 : 1;
            if (depth < 0)
            {
                return true;
            }
        }

        return false;
    }

    /// <param name="isInsidePrivate">Only its owner may read the directory or one above it. That one stands for the modes in it.</param>
    private void AddDirectory(string prefix, IgnoreRule[] inherited, bool isInsidePrivate)
    {
        var directory = new DirectoryInfo(Path.Join(Root, prefix));
        IgnoreRule[] rules = [.. inherited, .. IgnoreRule.ReadIn(directory.FullName)];
        foreach (var found in directory.EnumerateFileSystemInfos().OrderBy(found => found.Name, StringComparer.Ordinal))
        {
            _cancel.ThrowIfCancellationRequested();
            string name = prefix + found.Name;
            bool isDirectory = found is DirectoryInfo { LinkTarget: null };
            var rule = Array.FindLast(rules, rule => rule.Matches(found, isDirectory));
            if (rule is { IsException: false } || found.Name == IgnoreRule.FileName)
            {
                continue;
            }

            // Linux ships these, because another checksum would restart the units that have them.
            if (ClientBuild.IsOn && rule is null && MacFiles.IsOfFinder(found.Name))
            {
                continue;
            }

            if (rule is null && PrivateFiles.HasPrivateName(found.Name))
            {
                Private.Add(name);
                continue;
            }

            if (ClientBuild.IsOn && rule is null && MacFiles.IsDecomposed(found.Name))
            {
                Decomposed.Add(name);
            }

            bool isPlain = found is { Exists: true, LinkTarget: null };
            bool isOwnerOnly = isPlain && PrivateFiles.IsOwnerOnly(found.UnixFileMode);
            bool looksPrivate = rule is null && isPlain && ((isOwnerOnly && !isInsidePrivate) || PrivateFiles.IsKey(found));
            if (looksPrivate && (isDirectory || FileKinds.Of(found.FullName) == FileKind.Regular))
            {
                Exposed.Add(isDirectory ? $"{name}/" : name);
            }

            if (isDirectory)
            {
                Add(new(name, TarEntryType.Directory, IsExecutable: true));
                AddDirectory($"{name}/", rules, isInsidePrivate || isOwnerOnly);
            }
            else
            {
                AddFile(name, found);
            }
        }
    }

    private void AddFile(string name, FileSystemInfo found)
    {
        if (found.LinkTarget is { } target)
        {
            AddLink(name, target);
            return;
        }

        var kind = FileKinds.Of(found.FullName);
        if (kind is FileKind.Missing or FileKind.Hidden)
        {
            throw new IOException($"cannot read {found.FullName}: check its rights, and that its name is valid UTF-8");
        }

        if (kind == FileKind.Regular && found is FileInfo file)
        {
            Add(new(name, TarEntryType.RegularFile, file.Length, file.UnixFileMode.HasFlag(UnixFileMode.UserExecute)));
        }
        else
        {
            Special.Add(name);
        }
    }

    private void AddLink(string name, string target)
    {
        if (!target.StartsWith('/') && LeadsOut(name, target))
        {
            throw new IOException(
                $"the link {name} leads to {target}, outside of the directory: "
                + $"replace it by a copy, ship a directory that has both, or name it in {IgnoreRule.FileName}");
        }

        Add(new(name, TarEntryType.SymbolicLink, Target: target));
    }

    private void Add(SourceEntry entry)
    {
        Entries.Add(entry);
        Bytes += entry.Length;
        if (Bytes > UploadLimits.Bytes)
        {
            throw new IOException($"with {entry.Name} it exceeds the limit of {Resources.Size(UploadLimits.Bytes)}: {LeaveOut}");
        }

        if (Entries.Count > UploadLimits.Entries)
        {
            throw new IOException($"it has more than {UploadLimits.Entries} files and directories: {LeaveOut}");
        }

        // The archive adds a slash to the name of a directory.
        if (Encoding.UTF8.GetByteCount(entry.Name) >= UploadLimits.PathBytes)
        {
            throw new IOException($"the path {entry.Name} has {UploadLimits.PathBytes} bytes or more: shorten it");
        }
    }
}
