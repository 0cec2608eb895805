using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.Auth;
using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Etcd.Server.Sockets;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.V3;

namespace Coreutil.Etcd.Server.Api.V3;

/// <summary>This member as the services of the v3 API use it. Its methods throw an <see cref="RpcException"/> for each refusal.</summary>
internal sealed class V3Member(EtcdConfig config, LocalMember local, V3Access access)
{
    public EtcdConfig Config => config;

    public LocalMember Local => local;

    public ConsensusLoop Loop => local.Loop;

    public WatchHub Watches => local.Store.V3Watches;

    /// <inheritdoc cref="StoreStateMachine.LeaderMissed"/>
    public CancellationToken LeaderMissed => local.Store.LeaderMissed;

    public bool IsEnabled => local.Store.View.V3 is not null;

    /// <summary>The keys with all entries that this member has applied.</summary>
    public V3View View => local.Store.View.V3!;

    public Rights RightsOf(RpcCall call)
    {
        var rights = access.RightsOf(Caller.Of(call.Http), CredentialsOf(call));
        call.IsAdmitted = true;
        return rights;
    }

    /// <param name="user">The user who has begun a long call, or null.</param>
    public Rights RightsOf(RpcCall call, AuthUser? user) => user is not null && access.IsEnabled ? access.RightsOf(user) : RightsOf(call);

    public string IssueToken(AuthUser user) => access.IssueToken(user);

    public ResponseHeader Header() => Header(View.Revision);

    public ResponseHeader Header(long revision) =>
        new() { ClusterId = local.ClusterId, MemberId = local.Self.Id, Revision = revision, RaftTerm = Loop.Term };

    public EmptyResponse Done() => new() { Header = Header() };

    /// <summary>Returns a view with every write that was acknowledged before the call.</summary>
    public async Task<V3View> ReadAsync(RpcCall call)
    {
        ThrowIfFailed(await Loop.ReadIndexAsync(call.Cancel));
        return View;
    }

    /// <param name="cost">The memory that the command needs. 0 if it adds nothing to the store.</param>
    public async Task<V3Outcome> ProposeAsync(RpcCall call, V3Command command, long cost = 0)
    {
        var givenUp = GivenUp(call);
        using var room = await local.Store.TakeRoomAsync(cost, givenUp) ?? throw new RpcException(V3Errors.NoMemory);
        var result = await Loop.ProposeAsync(command, givenUp);
        ThrowIfFailed(result.Failure);
        var outcome = (V3Outcome)result.Outcome!;
        RpcException.ThrowIfRefused(outcome.Refusal);
        return outcome;
    }

    public static void ThrowIfFailed(RequestFailure? failure) => RpcException.ThrowIfRefused(failure switch
    {
        null => null,
        RequestFailure.TooManyUncommitted => V3Errors.TooManyRequests,
        _ => V3Errors.Of(RpcCode.Unavailable, StoreResult.TextOf(failure.Value)) with { IsNotApplied = StoreResult.IsFinal(failure.Value) },
    });

    /// <summary>A client of HTTP/2 gives up by resetting its stream, and one of HTTP/1 by closing its connection.</summary>
    private static CancellationToken GivenUp(RpcCall call) => call is GrpcCall ? call.Cancel : ClientEnd.BeginWrite(call.Http);

    /// <summary>A proxy would lend its certificate to all its clients, so neither the gateway nor a worker gets a name from it.</summary>
    private static V3Credentials CredentialsOf(RpcCall call)
    {
        var headers = call.Http.Request.Headers;
        string? token = (string?)headers["token"] ?? (string?)headers["Grpc-Metadata-token"] ?? headers.Authorization;
        bool isDirect = call is GrpcCall && call.Http.Features.Get<WorkerCall>() is null;
        return new(token, isDirect ? call.Http.Connection.ClientCertificate : null, call.IsAdmitted);
    }
}
