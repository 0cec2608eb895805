using System.Collections.Immutable;
using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Jobs.Quadlets;

/// <summary>
/// The content that <c>Image=</c> meant when the unit was stored: a digest in a registry, or uploads. fleetctl writes it into a section
/// of the unit. So a moved tag is a new unit file, and a failover or a rollback runs the same image as the deployment.
/// </summary>
public sealed partial record PinnedImage(ImageName Name)
{
    public const string Section = "X-Fleet-Image";

    /// <summary>Begins each tag that fleet makes in an engine. It removes no other tag.</summary>
    public const string OwnPrefix = "localhost/fleet-image/";

    private const string SumPrefix = "sha256:";
    private const int TagDigits = 24;

    /// <summary>The checksums of the configuration, and then of the layers from the bottom. Empty for the image of a registry.</summary>
    public ImmutableArray<string> Uploads { get; init; } = [];

    /// <summary>Only an uploaded image has one, because a digest can stand for several.</summary>
    public string? Architecture { get; init; }

    /// <summary>The name under which machines run the image. Its ID would not do, because that differs between the engines.</summary>
    public string OwnTag
    {
        get
        {
            string sum = Uploads.FirstOrDefault() ?? Name.Digest?[SumPrefix.Length..]
                ?? Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes($"{Name}")));
            return $"{OwnPrefix}{Name.Path}:{sum[..TagDigits]}";
        }
    }

    /// <summary>Returns null for a unit without a valid image.</summary>
    public static PinnedImage? Read(UnitFile file)
    {
        if (ContainerSection.Of("", file)?.One("Image") is not { } text || ImageName.Parse(text) is not { } name)
        {
            return null;
        }

        return new(name with { Digest = Sums("Digest").LastOrDefault() ?? name.Digest })
        {
            Uploads = [.. Sums("Config").Concat(Sums("Layer")).Select(sum => sum[SumPrefix.Length..])],
            Architecture = file.Value(Section, "Architecture"),
        };

        IEnumerable<string> Sums(string key) => file.Values(Section, key).Where(IsDigest);
    }

    public static bool IsDigest(string text) => DigestForm().IsMatch(text);

    public static UnitFile Remove(UnitFile file) => new(file.Options.RemoveAll(option => option.Section == Section));

    /// <summary>Returns the name with the beginning of the checksum, because a tag such as latest tells no version.</summary>
    public string Describe()
    {
        string name = $"{Name with { Digest = null }}";
        string? sum = Uploads.FirstOrDefault() ?? Name.Digest?[SumPrefix.Length..];
        return sum is null ? name : $"{name} ({sum[..12]})";
    }

    public UnitFile AddTo(UnitFile file)
    {
        var options = Remove(file).Options.ToBuilder();
        Add("Image", $"{Name with { Digest = null }}");
        Add("Digest", Name.Digest);
        Add("Architecture", Architecture);
        foreach (var (index, sum) in Uploads.Index())
        {
            Add(index == 0 ? "Config" : "Layer", SumPrefix + sum);
        }

        return new(options.ToImmutable());

        void Add(string key, string? value)
        {
            if (value is not null)
            {
                options.Add(new(Section, key, value));
            }
        }
    }

    /// <summary>True if the file has the section, and nobody has changed its <c>Image=</c> since.</summary>
    public static bool IsIn(UnitFile file) => Read(Remove(file))?.Name is { } typed
        && file.Value(Section, "Image") == $"{typed with { Digest = null }}"
        && (typed.Digest is null || typed.Digest == file.Value(Section, "Digest"));

    [GeneratedRegex(@"\Asha256:[0-9a-f]{64}\z")]
    private static partial Regex DigestForm();
}
