using Coreutil.Core.Linux;

namespace Coreutil.Supervisor.Exec;

/// <summary>
/// The limit of open files (RLIMIT_NOFILE). A host usually gives 1,024 of them, and many more on request. unitd needs two for each unit that runs. Its services
/// get the limit that unitd had at first, because programs that use select(2) cannot handle more.
/// </summary>
public static unsafe class OpenFiles
{
    public const int Resource = 7;

    /// <summary>Enough for fleetd and a node. Their helpers inherit it, and some programs try to close each possible descriptor.</summary>
    public const ulong OfDaemon = 65536;

    /// <summary>Raises the limit of this process to the wanted value, or as far as possible. A higher one stays.</summary>
    /// <returns>The previous limit.</returns>
    public static ResourceLimit Raise(ulong wanted = ulong.MaxValue)
    {
        var before = Read();
        Set(before with { Soft = Math.Clamp(wanted, before.Soft, before.Hard) });
        return before;
    }

    /// <summary>Gives a child an earlier limit. posix_spawn cannot set one, so this process has it too during the start.</summary>
    public static void StartWith(ResourceLimit? limit, Action start)
    {
        var own = Read();
        Set(limit ?? own);
        try
        {
            start();
        }
        finally
        {
            Set(own);
        }
    }

    public static void Set(ResourceLimit limit)
    {
        ulong* values = stackalloc[] { limit.Soft, limit.Hard };
        _ = LibC.SetLimit(Resource, values);
    }

    private static ResourceLimit Read()
    {
        ulong* values = stackalloc ulong[2];
        _ = LibC.GetLimit(Resource, values);
        return new(Resource, values[0], values[1]);
    }
}
