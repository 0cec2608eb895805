using Coreutil.Core.Linux;

namespace Coreutil.Supervisor.Exec;

/// <summary>An additional name of a service's directory (StateDirectory=NAME:LINK).</summary>
/// <param name="Path">The path of the link.</param>
/// <param name="Target">The directory.</param>
/// <param name="ExitCode">The exit code of the executor if the link cannot be created.</param>
public sealed record ExecLink(string Path, string Target, int ExitCode)
{
    /// <summary>Creates the link. Returns the reason if that fails, otherwise null.</summary>
    public string? TryMake()
    {
        string above = System.IO.Path.GetDirectoryName(Path)!;
        string text = System.IO.Path.GetRelativePath(above, Target);
        try
        {
            using var directory = HeldPath.OpenDirectory(above, ExecDirectory.ParentMode);
            string link = $"{directory.Path}/{System.IO.Path.GetFileName(Path)}";
            if (new FileInfo(link).LinkTarget != text)
            {
                File.CreateSymbolicLink(link, text);
            }

            return null;
        }
        catch (Exception refused) when (refused is IOException or UnauthorizedAccessException)
        {
            return $"cannot link {Path} to {Target}: {refused.Message}";
        }
    }
}
