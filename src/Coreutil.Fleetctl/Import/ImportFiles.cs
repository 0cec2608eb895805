using System.Text;

namespace Coreutil.Fleetctl.Import;

/// <summary>Writes all files of an import, or none.</summary>
internal static class ImportFiles
{
    private const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    /// <summary>Returns the paths that are in the way. <c>web.service</c> is, because <c>web.container</c> gives that unit too.</summary>
    public static string[] FindExisting(ImportPlan plan)
    {
        var services = plan.Files.Keys.Where(path => !IsPrivate(plan, path)).Select(path => Path.ChangeExtension(path, "service"));
        return [.. plan.Files.Keys.Concat(services).Where(Path.Exists)];
    }

    /// <exception cref="IOException">A file cannot be written.</exception>
    public static void Write(ImportPlan plan)
    {
        var undo = new Stack<Action>();
        try
        {
            foreach (var (path, text) in plan.Files)
            {
                CreateParent(path, undo);
                var options = new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write };
                options.UnixCreateMode = IsPrivate(plan, path) ? OwnerOnly : null;
                using var file = new FileStream(path, options);
                undo.Push(() => File.Delete(path));
                file.Write(Encoding.UTF8.GetBytes(text));
            }
        }
        catch
        {
            // A second attempt would refuse to overwrite the remains.
            while (undo.TryPop(out var step))
            {
                step();
            }

            throw;
        }
    }

    private static bool IsPrivate(ImportPlan plan, string path) => Path.GetDirectoryName(path) == plan.PrivateDirectory;

    private static void CreateParent(string path, Stack<Action> undo)
    {
        if (Path.GetDirectoryName(path) is { } parent && !Directory.Exists(parent))
        {
            CreateParent(parent, undo);
            Directory.CreateDirectory(parent);
            undo.Push(() => Directory.Delete(parent));
        }
    }
}
