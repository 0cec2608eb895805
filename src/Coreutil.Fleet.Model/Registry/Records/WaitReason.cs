namespace Coreutil.Fleet.Registry.Records;

/// <summary>Something that an operation needs before its next step.</summary>
/// <param name="HasFailed">An attempt has failed. Another one may follow.</param>
/// <param name="IsFinal">Waiting is useless.</param>
public sealed record WaitReason(OperationReason Reason, bool HasFailed, bool IsFinal);
