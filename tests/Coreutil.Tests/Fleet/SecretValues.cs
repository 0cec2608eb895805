using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Requests;

namespace Coreutil.Tests.Fleet;

internal static class SecretValues
{
    /// <summary>Returns why <c>secret set</c> would refuse a first value in this registry, or null.</summary>
    public static string? WhyRefused(string secret, byte[] value, RegistrySnapshot snapshot, DateTimeOffset? now = null)
    {
        var check = new SecretCheck(registry: null!, key: null, new FixedTime(now ?? default));
        return check.JudgeValuesAsync(new() { [secret] = value }, snapshot, CancellationToken.None).GetAwaiter().GetResult().Refusal;
    }

    private sealed class FixedTime(DateTimeOffset now) : TimeProvider
    {
        public override DateTimeOffset GetUtcNow() => now;
    }
}
