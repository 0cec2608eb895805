using Coreutil.Core.Linux;

namespace Coreutil.Supervisor.Exec;

/// <summary>
/// The limit of open files (RLIMIT_NOFILE). A host usually gives 1,024 of them, and many more on request. unitd needs two for each unit that runs. Its services
/// get the limit that unitd had at first, because programs that use select(2) cannot handle more.
/// </summary>
public static unsafe class OpenFiles
{
    public const int Resource = 7;

    /// <summary>Raises the limit of this process to the highest possible value.</summary>
    /// <returns>The previous limit.</returns>
    public static ResourceLimit Raise()
    {
        ulong* values = stackalloc ulong[2];
        _ = LibC.GetLimit(Resource, values);
        var before = new ResourceLimit(Resource, values[0], values[1]);
        Set(before with { Soft = before.Hard });
        return before;
    }

    public static void Set(ResourceLimit limit)
    {
        ulong* values = stackalloc[] { limit.Soft, limit.Hard };
        _ = LibC.SetLimit(Resource, values);
    }
}
