using System.Collections.Immutable;
using Coreutil.Applets.CloudInit;

namespace Coreutil.Tests.Applets.CloudInit;

internal static class CloudConfigs
{
    /// <summary>Reads a cloud-config with the settings that the daemons really have.</summary>
    public static (CloudConfig Config, ImmutableArray<Finding> Findings) Read(string text) =>
        CloudConfigReader.Read(text, CloudInitCommand.SettingNames);
}
