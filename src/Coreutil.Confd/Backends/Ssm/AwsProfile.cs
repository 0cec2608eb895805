namespace Coreutil.Confd.Backends.Ssm;

/// <summary>The settings of a profile that have a value, from both of AWS's files.</summary>
internal sealed record AwsProfile(string Name, List<AwsSetting> OfCredentials, List<AwsSetting> OfConfig)
{
    public IEnumerable<AwsSetting> Settings => OfCredentials.Concat(OfConfig);

    /// <summary>Returns null for a setting that is missing or empty.</summary>
    public string? this[string name] => Find(name)?.Value;

    /// <summary>The file credentials goes before config.</summary>
    public AwsSetting? Find(string name) => Settings.FirstOrDefault(setting => setting.Name == name);
}
