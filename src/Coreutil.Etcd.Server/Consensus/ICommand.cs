using Coreutil.Etcd.Api;

namespace Coreutil.Etcd.Server.Consensus;

/// <summary>A change that is proposed to the <see cref="IStateMachine"/>. It becomes the body of a <see cref="CommandEnvelope"/>.</summary>
internal interface ICommand
{
    /// <summary>The command format in which the body is written.</summary>
    byte Format { get; }

    void WriteBody(RentedBuffer output);
}
