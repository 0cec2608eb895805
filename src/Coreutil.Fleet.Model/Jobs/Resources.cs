using System.Globalization;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Jobs;

/// <summary>The resources of one unit, or the sum of several units. The numbers are floating point, so that no sum overflows.</summary>
/// <param name="Reserved">The bytes of <c>[X-Fleet] Memory=</c>. A machine must have them.</param>
/// <param name="Memory">The bytes of <c>MemoryMax=</c>, or the reserved bytes if these are more. They only decide between machines.</param>
/// <param name="Cpus">The processors of <c>CPUQuota=</c>. They only decide between machines.</param>
public readonly record struct Resources(double Reserved, double Memory, double Cpus)
{
    /// <summary>Ignores a <c>MemoryMax=</c> in per cent, which fits every machine equally well.</summary>
    public static Resources Read(double reserved, UnitFile file) => new(
        reserved,
        Math.Max(reserved, SizeText.Parse(file.Value("Service", "MemoryMax") ?? file.Value("Service", "MemoryLimit") ?? "") ?? 0),
        (double)(NumberText.ParsePercent(file.Value("Service", "CPUQuota") ?? "") ?? 0) / 100);

    public static Resources Sum(IEnumerable<Job> jobs) => jobs.Aggregate(default(Resources), (sum, job) => sum.Plus(job.Requirements.Resources));

    /// <summary>Formats bytes as in a unit file: <c>512M</c>, <c>1.5G</c>.</summary>
    public static string Size(double bytes)
    {
        int power = bytes < 1024 ? 0 : Math.Min(Math.ILogB(bytes) / 10, 4);
        return string.Create(CultureInfo.InvariantCulture, $"{Math.ScaleB(bytes, -10 * power):0.##}{" KMGT"[power]}").TrimEnd();
    }

    public Resources Plus(Resources other) => new(Reserved + other.Reserved, Memory + other.Memory, Cpus + other.Cpus);
}
