using System.Security.Cryptography;
using System.Text;

namespace Coreutil.Fleet.Jobs.Quadlets;

/// <summary>How long a unit uses a volume that only its image declares.</summary>
public enum VolumeLife
{
    SameImage,
    Keep,

    /// <summary>The volume is deleted with its container.</summary>
    Discard,

    /// <summary>Each run of a job gets a new volume, and leaves it behind.</summary>
    OneRun,
}

/// <summary>The volumes that only the image of a unit declares, and the value of <c>ImageVolumes=</c>.</summary>
/// <param name="Owner">The unit whose volumes these are. A stand-in has those of the unit that it stands for.</param>
public sealed record ImageVolumes(string Owner, VolumeLife Life)
{
    /// <summary>Begins the name of each lasting volume.</summary>
    public const string Prefix = "fleet-volume_";

    private const int LongestLabel = 100;

    /// <summary>The file has <c>ImageVolumes=</c>, so its author knows what becomes of these volumes.</summary>
    public bool IsChosen { get; init; }

    public bool AreLasting => Life is VolumeLife.SameImage or VolumeLife.Keep;

    /// <summary>Returns the declared paths at which the file mounts nothing.</summary>
    public static string[] FindUnmounted(ContainerSection container, IEnumerable<string> declared)
    {
        string[] flags = [.. container.All("PodmanArgs").SelectMany(word => word.Split('=', 2))];
        if (flags.Contains("--image-volume"))
        {
            return [];
        }

        var ofFlags = flags.Skip(1).Where((_, before) => flags[before] == "--tmpfs");
        var temporary = container.All("Tmpfs").Concat(ofFlags).Select(line => line.Split(':')[0]);
        var ofReadOnly = container.IsOn("ReadOnly") ? DockerArguments.TemporaryDirectories : [];
        string[] targets = [.. container.Volumes.Select(volume => volume.Target), .. temporary, .. ofReadOnly];
        var paths = declared.Where(path => path.StartsWith('/') && !path.AsSpan().ContainsAny(":%$")).Select(Clean);
        return [.. paths.Distinct().Where(path => !targets.Any(target => MayBe(target, path)))];
    }

    /// <summary>Returns the writable volume that is nearest above or below a declared path, and so was probably meant for it.</summary>
    public static ContainerVolume? FindNearMiss(IEnumerable<ContainerVolume> volumes, string path)
    {
        var related = volumes.Where(one => one.IsWritable && (IsBelow(Clean(one.Target), path) || IsBelow(path, Clean(one.Target))));
        return related.MinBy(volume => Math.Abs(Clean(volume.Target).Length - path.Length));

        static bool IsBelow(string inner, string outer) => inner.StartsWith($"{outer}/", StringComparison.Ordinal);
    }

    internal static VolumeLife? Parse(string text) => text switch
    {
        "same-image" => VolumeLife.SameImage,
        "keep" => VolumeLife.Keep,
        "discard" => VolumeLife.Discard,
        _ => null,
    };

    internal static ImageVolumes Of(string owner, VolumeLife? chosen, bool isJob) =>
        new(owner, isJob && chosen != VolumeLife.Discard ? VolumeLife.OneRun : chosen ?? VolumeLife.SameImage)
        {
            IsChosen = chosen is not null,
        };

    /// <summary>Returns how the names of a path's volumes begin. The checksum keeps similar units and paths apart.</summary>
    public string StemOf(string path)
    {
        var letters = $"{Path.GetFileNameWithoutExtension(Owner)}{path}".Select(one => char.IsAsciiLetterOrDigit(one) ? one : '-');
        string sum = Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(Owner + path)));
        return $"{Prefix}{string.Concat(letters.Take(LongestLabel))}_{sum[..8]}";
    }

    private static string Clean(string path) => $"/{string.Join('/', path.Split('/').Where(part => part is not ("" or ".")))}";

    /// <summary>Only the unit manager knows the rest of a target from its first variable on. A second mount would fail the start.</summary>
    private static bool MayBe(string target, string path)
    {
        int variable = target.AsSpan().IndexOfAny('$', '%');
        return variable < 0 ? Clean(target) == path : path.StartsWith(target[..variable], StringComparison.Ordinal);
    }
}
