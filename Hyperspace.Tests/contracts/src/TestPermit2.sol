// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.37;

import {TestToken} from "./TestToken.sol";

/// @title A stand-in for Permit2 in tests: single transfers with a witness, signed by accounts without code.
contract TestPermit2 {
    struct Limit {
        address token;
        uint256 amount;
    }

    struct Permit {
        Limit limit;
        uint256 nonce;
        uint256 deadline;
    }

    struct Payment {
        address to;
        uint256 amount;
    }

    mapping(address => mapping(uint256 => uint256)) public nonceBitmap;

    function DOMAIN_SEPARATOR() public view returns (bytes32) {
        bytes32 typeHash = keccak256("EIP712Domain(string name,uint256 chainId,address verifyingContract)");
        return keccak256(abi.encode(typeHash, keccak256("Permit2"), block.chainid, address(this)));
    }

    function invalidateUnorderedNonces(uint256 word, uint256 bits) external {
        nonceBitmap[msg.sender][word] |= bits;
    }

    function permitWitnessTransferFrom(
        Permit calldata permit,
        Payment calldata payment,
        address owner,
        bytes32 witness,
        string calldata witnessType,
        bytes calldata signature
    ) external {
        require(block.timestamp <= permit.deadline, "permit is expired");
        require(payment.amount <= permit.limit.amount, "amount is too high");
        uint256 bit = 1 << (permit.nonce % 256);
        require(nonceBitmap[owner][permit.nonce / 256] & bit == 0, "nonce is used");
        nonceBitmap[owner][permit.nonce / 256] |= bit;

        bytes32 typeHash =
            keccak256(abi.encodePacked("PermitWitnessTransferFrom(TokenPermissions permitted,address spender,uint256 nonce,uint256 deadline,", witnessType));
        bytes32 limit = keccak256(abi.encode(keccak256("TokenPermissions(address token,uint256 amount)"), permit.limit));
        bytes32 message = keccak256(abi.encode(typeHash, limit, msg.sender, permit.nonce, permit.deadline, witness));
        bytes32 digest = keccak256(abi.encodePacked(hex"1901", DOMAIN_SEPARATOR(), message));
        require(signature.length == 65 && owner != address(0), "invalid signature");
        require(ecrecover(digest, uint8(signature[64]), bytes32(signature[0:32]), bytes32(signature[32:64])) == owner, "invalid signature");
        require(TestToken(permit.limit.token).transferFrom(owner, payment.to, payment.amount), "transfer failed");
    }
}
