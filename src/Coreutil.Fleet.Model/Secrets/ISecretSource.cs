using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Secrets;

/// <summary>Gives a machine the plain values of secrets.</summary>
public interface ISecretSource
{
    /// <exception cref="InvalidDataException">This machine cannot get the value. The message says why.</exception>
    Task<byte[]> ReadAsync(SecretVersion version, CancellationToken cancel);
}
