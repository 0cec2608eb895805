namespace Coreutil.Supervisor.Mounts;

/// <summary>Creates automounts, or takes over existing ones.</summary>
internal interface IAutofs
{
    /// <exception cref="IOException">The kernel refuses the automount.</exception>
    IAutofsMount Mount(string where, string? extraOptions, TimeSpan? timeout);

    /// <summary>
    /// Takes over the automount of a process that has died. Processes that still wait there are released with an error. New requests go to this process.
    /// </summary>
    /// <exception cref="IOException">The automount is gone.</exception>
    IAutofsMount TakeOver(string where, TimeSpan? timeout);
}

/// <summary>A directory at which the kernel stops each process until a file system is mounted over it.</summary>
internal interface IAutofsMount
{
    /// <summary>Readable when there is a request.</summary>
    int Pipe { get; }

    /// <summary>Returns the next request. Returns null if the kernel has closed its end of the pipe.</summary>
    AutofsRequest? TryRead();

    /// <summary>Releases the waiting processes, with the file system or with an error.</summary>
    /// <param name="token">The token of the request.</param>
    /// <param name="error">The errno. Zero means success.</param>
    void Answer(uint token, int error);

    /// <summary>Searches for file systems that have not been used for the timeout. The requests to unmount them come through the pipe.</summary>
    void BeginExpiring();

    /// <summary>Removes the automount, and the file system that is mounted over it.</summary>
    void Unmount();
}

/// <summary>The automounts of this host.</summary>
internal sealed class KernelAutofs : IAutofs
{
    public IAutofsMount Mount(string where, string? extraOptions, TimeSpan? timeout) => AutofsMount.Mount(where, extraOptions, timeout);

    public IAutofsMount TakeOver(string where, TimeSpan? timeout) => AutofsMount.TakeOver(where, timeout);
}
