using Coreutil.Core.Files;
using Coreutil.Fleetctl.Selection;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Loading;

/// <summary>A unit of the command line could not be created. The message follows after <c>Error creating units: </c>.</summary>
internal sealed class UnitCreationException(string message, Exception? inner = null) : Exception(message, inner);

/// <summary>The text of a unit and the path of its local file. The path is empty for a template in the registry.</summary>
public sealed record UnitSource(UnitFile File, string Path = "", TextFile? Text = null)
{
    public bool IsContainer => ContainerPaths.IsContainer(Path);

    /// <summary>The unit or template that the local file stands for.</summary>
    public string Name => ContainerPaths.AsService(System.IO.Path.GetFileName(Path));

    /// <summary>Returns the directory where a unit file's paths begin. An instance that links to its template has that one's.</summary>
    public static string DirectoryOf(string unitPath)
    {
        // The file was read earlier, and a checkout may have removed it since.
        var file = new FileInfo(unitPath);
        var target = file.LinkTarget is null ? file : file.ResolveLinkTarget(returnFinalTarget: true)!;
        return System.IO.Path.GetDirectoryName(target.FullName)!;
    }

    public static UnitFileResult Parse(string path, TextFile text) =>
        TypedUnitFile.Parse(ContainerPaths.IsContainer(path) ? TypedUnitFile.Tidy(text.Text) : text.WithOwnLineEnds);

    /// <summary>Reads a local file and follows links. Returns null if it does not exist.</summary>
    public static UnitSource? Read(string name, string path, Func<string, TextFile>? readText = null)
    {
        path = ContainerPaths.FileOf(path);
        if (!System.IO.File.Exists(path))
        {
            return null;
        }

        try
        {
            var text = readText?.Invoke(path) ?? TypedUnitFile.Read(path);
            return Parse(path, text) switch
            {
                UnitFileResult.Parsed parsed => new(parsed.File, path, text),
                UnitFileResult.Refused { Failure: var failure } => throw new UnitCreationException(
                    $"failed getting Unit({name}) from file: {failure.What} ({path}:{failure.Line}:{failure.Column})"
                    + (failure.Advice is null ? "" : $"\n{failure.Advice}")),
                _ => throw new InvalidOperationException("unknown result"),
            };
        }
        catch (IOException dangling) when (dangling is FileNotFoundException or DirectoryNotFoundException)
        {
            // File.Exists is true for a link that leads nowhere. Upstream fleetctl then uses the template.
            return null;
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            throw new UnitCreationException($"failed getting Unit({name}) from file: {unreadable.Reason()}", unreadable);
        }
    }
}
