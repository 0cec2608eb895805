using System.Collections.Immutable;
using Coreutil.Applets.CloudInit;
using Coreutil.CloudInit;

namespace Coreutil.Tests.CloudInit;

internal static class CloudConfigs
{
    /// <summary>Reads a cloud-config with the settings that the daemons really have.</summary>
    public static (CloudConfig Config, ImmutableArray<Finding> Findings) Read(string text) =>
        CloudConfigReader.Read(text, CloudInitCommand.SettingNames);
}
