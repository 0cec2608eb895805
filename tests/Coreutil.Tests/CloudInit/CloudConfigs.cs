using System.Collections.Immutable;
using System.IO.Compression;
using Coreutil.Applets.CloudInit;
using Coreutil.CloudInit;

namespace Coreutil.Tests.CloudInit;

internal static class CloudConfigs
{
    /// <summary>Reads a cloud-config with the settings that the daemons really have.</summary>
    public static (CloudConfig Config, ImmutableArray<Finding> Findings) Read(string text) =>
        CloudConfigReader.Read(text, DaemonChecks.All);

    public static byte[] Pack(ReadOnlySpan<byte> content)
    {
        using var packed = new MemoryStream();
        using (var packing = new GZipStream(packed, CompressionLevel.Optimal))
        {
            packing.Write(content);
        }

        return packed.ToArray();
    }
}
