using Coreutil.Core.Linux;

namespace Coreutil.Supervisor.Units;

/// <summary>A mandatory EnvironmentFile= cannot be read.</summary>
internal sealed class EnvironmentFileException(string path, Exception failure) : IOException(SystemError.TextOf(failure), failure)
{
    public string Path => path;
}
