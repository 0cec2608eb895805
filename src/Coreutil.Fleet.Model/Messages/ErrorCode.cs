namespace Coreutil.Fleet.Messages;

/// <summary>Why a request is refused. docs/reference/fleet-api.md explains the codes. A released one keeps its meaning.</summary>
public static class ErrorCode
{
    public const string Busy = "busy";
    public const string Conflict = "conflict";
    public const string Invalid = "invalid";
    public const string NotFound = "not-found";
    public const string Forbidden = "forbidden";
    public const string TooOld = "too-old";
    public const string TooMany = "too-many";
    public const string Unavailable = "unavailable";
    public const string RegistryError = "registry-error";
    public const string Internal = "internal";
    public const string AlreadyDone = "already-done";
    public const string Cancelled = "cancelled";
    public const string SharedWithPreview = "shared-with-preview";
    public const string OtherApp = "other-app";
    public const string AddressInUse = "address-in-use";
    public const string DataInUse = "data-in-use";
    public const string DataLeftBehind = "data-left-behind";
    public const string DataUnreachable = "data-unreachable";
    public const string SecretMissing = "secret-missing";
    public const string SecretInvalid = "secret-invalid";
    public const string SecretInUse = "secret-in-use";
    public const string PasswordLost = "password-lost";
    public const string ServiceMissing = "service-missing";
    public const string UploadMissing = "upload-missing";
    public const string NoMachine = "no-machine";
}
