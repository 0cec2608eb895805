namespace Coreutil.Applets.Etcdctl;

/// <summary>etcdctl's exit codes (etcd.md §6).</summary>
internal static class EtcdctlExit
{
    public const int BadArguments = 1;
    public const int BadConnection = 2;
    public const int UnknownCommand = 3;
    public const int ServerError = 4;
    public const int ClusterNotHealthy = 5;

    /// <summary>A signal arrived at the password prompt. Upstream etcdctl exits with -1.</summary>
    public const int Interrupted = 255;
}

/// <summary>Ends a command with a text for stderr and an exit code.</summary>
internal sealed class EtcdctlFailure(string text, int exitCode) : Exception(text)
{
    public int ExitCode => exitCode;

    /// <summary>Creates an error with two spaces, like Go's <c>Println("Error: ", text)</c>.</summary>
    public static EtcdctlFailure Error(string message, int exitCode) => new($"Error:  {message}\n", exitCode);

    public static EtcdctlFailure BadArguments(string message) => new(message + "\n", EtcdctlExit.BadArguments);
}
