using Coreutil.Core.Terminals;
using Coreutil.Fleet.Containers;
using Coreutil.Fleetctl.Loading;
using Coreutil.Fleetctl.Remarks;

namespace Coreutil.Fleetctl.Shipping;

/// <summary>Finds the private files that a build can copy into its image, which each user of the machines can read.</summary>
internal sealed class BuildContext
{
    private const int MostNamed = 5;

    private static readonly EnumerationOptions _withoutLinks = new() { AttributesToSkip = FileAttributes.ReparsePoint };

    private readonly BuildFile _file;
    private readonly string _ignoreFile;
    private readonly IgnoreRule[] _rules;

    public BuildContext(BuildFile file, ContainerEngine engine)
    {
        string[] endings = engine == ContainerEngine.Podman ? [".containerignore", ".dockerignore"] : [".dockerignore"];
        string[] candidates = [.. endings.Select(one => file.Dockerfile + one), .. endings.Select(one => Path.Combine(file.Context, one))];
        (_file, _ignoreFile) = (file, Array.Find(candidates, File.Exists) ?? candidates[^1]);
        _rules = IgnoreRule.ReadForBuild(_ignoreFile, file.Context);
    }

    /// <exception cref="IOException">The engine would get the values that <c>import</c> has left.</exception>
    public void RefuseImportedSecrets()
    {
        const string Folder = ImageBuild.SecretsFolder;
        var all = new EnumerationOptions { RecurseSubdirectories = true, AttributesToSkip = FileAttributes.ReparsePoint };
        var folders = Directory.Exists(_file.Context) ? new DirectoryInfo(_file.Context).EnumerateDirectories(Folder, all) : [];
        if (folders.SelectMany(folder => folder.EnumerateFiles()).FirstOrDefault(one => one.Name[0] != '.' && IsSent(one)) is { } secret)
        {
            throw new IOException($"the build could copy {secret} into the image: end {_ignoreFile} with the line **/{Folder}");
        }
    }

    /// <summary>Returns the harm with the lines for the ignore file, or null. A line <c>!NAME</c> there says that it is meant.</summary>
    public Harm? FindPrivateFiles(CancellationToken cancel)
    {
        if (!Directory.Exists(_file.Context))
        {
            return null;
        }

        var copies = CopiedPaths.Read(_file.Dockerfile!, _file.Context);
        var found = ListPrivate(new(_file.Context), cancel).Where(one => IsSent(one) && !IsAskedFor(one) && copies.Covers(one)).ToList();
        if (found.Count == 0)
        {
            return null;
        }

        string[] paths = [.. found.Select(one => Path.GetRelativePath(_file.Context, one.FullName)).Order(StringComparer.Ordinal)];
        string named = string.Join(", ", paths.Take(MostNamed)) + (found.Count > MostNamed ? $" and {found.Count - MostNamed} more" : "");
        string[] advice =
        [
            $"End {Path.GetRelativePath(".", _ignoreFile)} with these lines:",
            .. found.Select(one => $"**/{IgnoreRule.Escape(one.Name)}").Distinct().Order(StringComparer.Ordinal),
            $"If the image needs such a file, end it with a line like !{IgnoreRule.Escape(paths[0])}",
        ];
        return new(
            PlainText.Of($"{_file.Name} can copy {named} into its image, which each user of the machines can read"),
            string.Join('\n', advice.Select(PlainText.Of)));
    }

    private bool IsSent(FileSystemInfo entry) => _rules.LastOrDefault(rule => rule.Covers(entry)) is not { IsException: false };

    private bool IsAskedFor(FileSystemInfo entry) => _rules.Any(rule => rule.IsException && rule.Names(entry));

    private IEnumerable<FileSystemInfo> ListPrivate(DirectoryInfo directory, CancellationToken cancel)
    {
        // Only an exception can bring back what lies in an ignored directory.
        bool hasExceptions = _rules.Any(rule => rule.IsException);
        foreach (var entry in directory.EnumerateFileSystemInfos("*", _withoutLinks))
        {
            cancel.ThrowIfCancellationRequested();
            bool isNamed = PrivateFiles.HasSecretName(entry.Name) || _file.SecretFiles.Contains(entry.FullName);
            if (isNamed || (entry is FileInfo && IsSent(entry) && PrivateFiles.IsKey(entry)))
            {
                yield return entry;
            }
            else if (entry is DirectoryInfo inner && (hasExceptions || IsSent(inner)))
            {
                foreach (var deeper in ListPrivate(inner, cancel))
                {
                    yield return deeper;
                }
            }
        }
    }
}
